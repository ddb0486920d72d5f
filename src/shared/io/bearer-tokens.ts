import { fileURLToPath } from 'node:url'
import { FatalError, lineOf } from 'dmq-wire/base/errors'
import { plainHost } from 'dmq-wire/base/node-address'
import { readTextFile } from 'dmq-wire/io/text-file'
import {
  createLocalJWKSet,
  createRemoteJWKSet,
  customFetch,
  errors,
  type JWTPayload,
  type JWTVerifyGetKey,
  jwtVerify,
} from 'jose'
import { fetchOutside } from './https-proxy.ts'
import { isLoopback } from './ip-address.ts'

/** Only signatures with a private key. With a shared secret, a token could be signed with the issuer's public key. */
const ALGORITHMS = [
  'RS256',
  'RS384',
  'RS512',
  'PS256',
  'PS384',
  'PS512',
  'ES256',
  'ES384',
  'ES512',
  'EdDSA',
  'Ed25519',
]
/** Kafka's default for clocks that differ. It does not count for the end of a token. */
const CLOCK_TOLERANCE_S = 30
const KEYS_AGE_MS_MAX = 600_000
/** Between two requests for keys; the shorter pause while there are none yet. */
const FETCH_PAUSE_MS = { usual: 30_000, first: 1_000 }

export type Issuer = {
  /** Where its public keys are: `https:`, `file:`, or `http:` on this machine. */
  readonly keysUrl: string
  readonly issuer: string
  readonly audiences: readonly string[]
}

/** Returns a function that checks a JWT of an issuer. Rejects with {@link FatalError} if the keys cannot be trusted. */
export async function bearerVerifier({
  keysUrl,
  issuer,
  audiences,
}: Issuer): Promise<(token: string) => Promise<JWTPayload>> {
  const keys = await keysAt(keysUrl)
  const demands = {
    issuer,
    audience: [...audiences],
    algorithms: ALGORITHMS,
    requiredClaims: ['exp'],
    clockTolerance: CLOCK_TOLERANCE_S,
  }
  return async token => {
    const { payload } = await jwtVerify(token, keys, demands)
    if (payload.exp! * 1_000 <= Date.now()) throw new Error('it has expired')
    return payload
  }
}

async function keysAt(text: string): Promise<JWTVerifyGetKey> {
  const url = URL.parse(text)
  if (
    url?.protocol === 'https:' ||
    (url?.protocol === 'http:' && (await isLoopback(plainHost(url.hostname))))
  )
    return remoteKeys(url)
  if (url?.protocol !== 'file:')
    throw new FatalError(
      `sasl.oauthbearer.jwks.endpoint.url: expected https://, file:// or http://localhost, got ${JSON.stringify(text)}`,
    )

  const read = (): JWTVerifyGetKey => createLocalJWKSet(JSON.parse(readTextFile(fileURLToPath(url))))
  try {
    read()
  } catch (error) {
    throw new FatalError(`${text} has no keys in the form of a JWK Set (${lineOf(error)})`)
  }
  return (header, token) => read()(header, token)
}

/**
 * Keys are fetched again after ten minutes, and when a token names an unknown one. While the issuer is away, those of before
 * stay in use, as in Kafka. The key set of `jose` would refuse all tokens then, and ask the issuer for each.
 */
function remoteKeys(url: URL): JWTVerifyGetKey {
  const remote = createRemoteJWKSet(url, { [customFetch]: fetchOutside })
  let keys: JWTVerifyGetKey | null = null
  let fetchedAt = Number.NEGATIVE_INFINITY
  let askedAt = Number.NEGATIVE_INFINITY
  let fault = ''
  let asking = Promise.resolve()
  const refresh = (): Promise<void> => {
    if (Math.abs(Date.now() - askedAt) < FETCH_PAUSE_MS[keys === null ? 'first' : 'usual']) return asking
    askedAt = Date.now()
    asking = remote.reload().then(
      () => {
        keys = createLocalJWKSet(remote.jwks()!)
        fetchedAt = askedAt
      },
      error => {
        fault = lineOf(error.cause instanceof Error ? error.cause : error)
      },
    )
    return asking
  }

  return async (header, token) => {
    if (Date.now() - fetchedAt > KEYS_AGE_MS_MAX) await refresh()
    if (keys === null) throw new Error(`the keys of its issuer cannot be fetched (${fault})`)
    try {
      return await keys(header, token)
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error
      await refresh()
      return keys(header, token)
    }
  }
}
