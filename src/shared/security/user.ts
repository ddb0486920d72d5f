import { EVERY } from 'dmq-wire/security/acl'
import type { ForeignLogin } from 'dmq-wire/security/caller'

export const SCRAM_MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
export type ScramMechanism = (typeof SCRAM_MECHANISMS)[number]

/** A password cannot be had from its `verifier`, but it can be guessed at. Every field of that name is kept from outsiders. */
export type Credential = {
  readonly iterations: number
  readonly verifier: string
  /** Of SCRAM: somebody has chosen the password, through Kafka's API or through DMQ's. Left out: DMQ has made the secret. */
  readonly source?: 'kafka' | 'password'
}
/** `scrypt` is for passwords that people choose. SCRAM makes a guess too cheap for those. */
export type CredentialKind = ScramMechanism | 'scrypt'
export type Credentials = Readonly<Partial<Record<CredentialKind, Credential>>>

/** One password of a user. `version`: of the metadata that has set it. */
export type Secret = { readonly credentials: Credentials; readonly version: number }

/** A login over REST. `issuerRoles`: set if it was made by single sign-on; the roles that the user's groups gave it then. */
export type Token = {
  readonly id: string
  readonly expiresAt: number
  readonly verifier: string
  readonly issuerRoles?: readonly string[]
}

/** A user without credentials has a certificate, or tokens of an issuer. Its row gives it roles. */
export type User = {
  readonly name: string
  /** Sorted. */
  readonly roles: readonly string[]
  readonly credentials: Credentials
  /** Version of the metadata at which the credentials were changed last. Connections from before it end. */
  readonly credentialsVersion: number
  /** The secret before this one, while it is being rotated. It shares its salts with the new one, since SCRAM offers one. */
  readonly previous?: Secret
  /** Sorted. A user without a secret allows all. */
  readonly allows?: readonly ForeignLogin[]
  readonly tokens: readonly Token[]
  readonly createdAt: number
}

export function hasSecret({ credentials }: Pick<User, 'credentials'>): boolean {
  return Object.keys(credentials).length > 0
}

/** Returns the secrets with which a user can log in, the newest first. */
export function secretsOf(user: User | undefined): Secret[] {
  if (user === undefined || !hasSecret(user)) return []
  const current = { credentials: user.credentials, version: user.credentialsVersion }
  return user.previous === undefined ? [current] : [current, user.previous]
}

export const USER_NAME_MAX = 256

/** Null: the name is legal. */
export function userNameFault(name: string): string | null {
  if (name === 'ANONYMOUS' || name === EVERY)
    return `${name} has a meaning of its own in ACLs; take another name`
  if (name !== '' && name.length <= USER_NAME_MAX && !/\p{Cc}/u.test(name) && name.isWellFormed()) return null
  return `the name of a user has 1 to ${USER_NAME_MAX} characters, and no control characters; this is ${JSON.stringify(name.slice(0, 300))}`
}

/** Returns a copy in which all verifiers are empty. No decision and no state hash depends on them, so outsiders can follow the metadata all the same. */
export function withoutVerifiers<T>(value: T): T {
  return JSON.parse(JSON.stringify(value, (key, inner: unknown) => (key === 'verifier' ? '' : inner))) as T
}
