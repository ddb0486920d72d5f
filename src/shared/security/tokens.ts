import { createHash, randomBytes } from 'node:crypto'
import { isSameSecret } from './scram.ts'
import type { Token, User } from './user.ts'

/** A token as its holder sends it. `version`: of the metadata that has it; a node that is behind waits for that. */
export type TokenText = {
  readonly name: string
  readonly version: number
  readonly id: string
  readonly secret: string
}

const FORM = /^dmq\.([\w-]{1,1400})\.(\d{1,15})\.([\w-]{12})\.([\w-]{43})$/

/** Makes a token. The metadata keeps only a hash of its secret. */
export function newToken(expiresAt: number): { readonly token: Token; readonly secret: string } {
  const secret = randomBytes(32).toString('base64url')
  return {
    token: { id: randomBytes(9).toString('base64url'), expiresAt, verifier: digestOf(secret) },
    secret,
  }
}

export function tokenText({ name, version, id, secret }: TokenText): string {
  return `dmq.${Buffer.from(name).toString('base64url')}.${version}.${id}.${secret}`
}

/** Null: the text is no token of ours. */
export function parseToken(text: string): TokenText | null {
  const [, name, version, id, secret] = FORM.exec(text) ?? []
  if (name === undefined) return null
  return {
    name: Buffer.from(name, 'base64url').toString(),
    version: Number(version),
    id: id!,
    secret: secret!,
  }
}

/** Returns the token of a user that the text proves, whether it has expired or not; null: none. */
export function tokenOf(user: User | undefined, { id, secret }: TokenText): Token | null {
  const known = user?.tokens.find(token => token.id === id)
  return known !== undefined && isSameSecret(Buffer.from(known.verifier), Buffer.from(digestOf(secret)))
    ? known
    : null
}

function digestOf(secret: string): string {
  return createHash('sha256').update(secret).digest('base64')
}
