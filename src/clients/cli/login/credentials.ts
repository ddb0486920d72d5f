import { X509Certificate } from 'node:crypto'
import { loginIn } from 'dmq-wire/base/client-variables'
import { FatalError } from 'dmq-wire/base/errors'
import { namesLoopback } from 'dmq-wire/base/loopback'
import { clientTlsOf } from 'dmq-wire/io/tls/client-tls'
import type { ClusterKey } from '../../../shared/io/cluster-key.ts'
import { keyFileIn, readClusterKey } from '../../../shared/io/cluster-key-file.ts'
import type { HttpOptions } from '../../../shared/io/http-client.ts'
import { namesOf } from '../../../shared/io/tls/peer.ts'
import { nodesIn } from '../../../shared/security/certificate-names.ts'
import { claimsOf } from '../../../shared/security/node-claim.ts'
import type { SavedLogin } from './login-file.ts'

export type CredentialFlags = {
  readonly caFile?: string
  readonly tlsDir?: string
  readonly asNode?: boolean
  readonly clusterKeyFile?: string
}

/** How a command reaches a cluster, and as whom. */
export type Credentials = {
  readonly http: HttpOptions
  /** True if it logs in as a user. The cluster key is then of no use. */
  readonly isUser: boolean
  /** The file of the issuers that it trusts; null: those of the system. */
  readonly caFile: string | null
}

/** For `authorization`: a login that is saved, or in the environment, is left out. It may have expired. */
export const NO_LOGIN = ''

export function basic(user: string, password: string): string {
  return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`
}

/**
 * Chooses among the ways to log in. First comes what the command itself was given (`authorization`), then the environment, then a folder of certificates,
 * then the saved login. Throws {@link FatalError}.
 */
export function credentialsFor(
  flags: CredentialFlags,
  urls: readonly string[],
  saved: SavedLogin | null,
  given?: string,
): Credentials {
  const { caFile, tls: own } = clientTlsOf(flags, saved?.caFile)
  const hasCertificate = own.cert !== undefined
  const hasTls = caFile !== null || urls.every(url => url.startsWith('https:'))
  const nodes = hasCertificate ? nodesIn(namesOf(new X509Certificate(own.cert))) : []

  const authorization =
    flags.asNode || given === NO_LOGIN
      ? undefined
      : (given ?? fromEnvironment() ?? (!hasCertificate && saved !== null ? ofSaved(saved) : undefined))
  const isUser = authorization !== undefined || (hasCertificate && nodes.length === 0)
  // Without a login, a proxy with TLS may stand before nodes that have none.
  const tls = hasTls && (isUser || caFile !== null || given === NO_LOGIN) ? own : null
  if (authorization !== undefined) {
    const open = urls.find(url => !hasTls && !namesLoopback(new URL(url).hostname))
    if (open !== undefined)
      throw new FatalError(
        `${open} has no TLS, so others could read the login. Use https://, or give --ca-file`,
      )
    return { http: { tls, identify: () => ({ authorization }) }, isUser, caFile }
  }
  if (nodes.length === 0 && !flags.asNode) return { http: { tls }, isUser, caFile }

  const key = clusterKeyFor(flags)
  if (key === null)
    throw new FatalError('to act as a node takes the cluster key as well: give CLUSTER_KEY_FILE')
  const node = nodes.find(({ kind }) => kind === 'metadata') ?? nodes[0] ?? { kind: 'metadata', id: 0 }
  return { http: { tls, identify: claimsOf(node, key) }, isUser: false, caFile }
}

/** Null: the command has none. */
export function clusterKeyFor(
  { clusterKeyFile, tlsDir }: CredentialFlags,
  isFileTyped = false,
): ClusterKey | null {
  const { DMQ_CLUSTER_KEY, CLUSTER_KEY, DMQ_CLUSTER_KEY_FILE, CLUSTER_KEY_FILE } = process.env
  const file = clusterKeyFile || DMQ_CLUSTER_KEY_FILE || CLUSTER_KEY_FILE || keyFileIn(tlsDir ?? null)
  return readClusterKey(file, isFileTyped ? null : DMQ_CLUSTER_KEY || CLUSTER_KEY || null)
}

function fromEnvironment(): string | undefined {
  const login = loginIn(process.env)
  if (login === null) return undefined
  return 'token' in login ? bearer(login.token, 'DMQ_TOKEN') : basic(login.user, login.password)
}

function ofSaved({ user, token, password = '' }: SavedLogin): string {
  return token === undefined ? basic(user, password) : bearer(token, 'the saved login')
}

function bearer(token: string, from: string): string {
  if (/^[\w.-]+$/.test(token)) return `Bearer ${token}`
  throw new FatalError(
    `${from} is not a token of dmq login: it has other characters than letters, digits, dots and dashes`,
  )
}
