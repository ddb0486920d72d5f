import { EVERY } from './acl.ts'

export const SCRAM_MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
export type ScramMechanism = (typeof SCRAM_MECHANISMS)[number]

/** A password cannot be had from its `verifier`, but it can be guessed at. Every field of that name is kept from outsiders. */
export type Credential = { readonly iterations: number; readonly verifier: string }
/** `scrypt` is for passwords that people choose. SCRAM makes a guess too cheap for those. */
export type CredentialKind = ScramMechanism | 'scrypt'
export type Credentials = Readonly<Partial<Record<CredentialKind, Credential>>>

/** A login over REST. */
export type Token = { readonly id: string; readonly expiresAt: number; readonly verifier: string }

/** A user without credentials has a certificate, or tokens of an issuer. Its row gives it roles. */
export type User = {
  readonly name: string
  /** Sorted. */
  readonly roles: readonly string[]
  readonly credentials: Credentials
  /** Version of the metadata at which the credentials were changed last. Connections from before it end. */
  readonly credentialsVersion: number
  readonly tokens: readonly Token[]
  readonly createdAt: number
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
