import type { Token } from '../../security/user.ts'
import type { Decision, Moment } from '../decision.ts'
import { reject } from '../decision.ts'
import type { Image } from '../image.ts'
import { unknownUser } from './change-user.ts'

/** Logins of one user at a time. A further one ends the one that would expire first. */
const TOKENS_MAX = 100

/** A user logs in over REST, or out. */
export type ChangeTokensCommand = {
  readonly type: 'ChangeTokensCommand'
  readonly time: number
  readonly name: string
  /** `credentialsVersion`: that with which the user has logged in. */
  readonly add?: Token & { readonly credentialsVersion: number }
  /** Ids of tokens. */
  readonly remove?: readonly string[]
}

export function decide(
  { security }: Image,
  { name, add, remove = [] }: ChangeTokensCommand,
  { time }: Moment,
): Decision {
  const user = security.users.get(name)
  if (user === undefined) return unknownUser(name)
  if (add !== undefined && add.credentialsVersion !== user.credentialsVersion)
    return reject('UNAUTHENTICATED', 'the password has just been changed; log in with the new one')

  const kept = user.tokens.filter(({ id, expiresAt }) => expiresAt > time && !remove.includes(id))
  if (add === undefined && kept.length === user.tokens.length) return { changes: [] }
  const tokens =
    add === undefined
      ? kept
      : [
          ...kept.toSorted((a, b) => a.expiresAt - b.expiresAt).slice(1 - TOKENS_MAX),
          { id: add.id, expiresAt: add.expiresAt, verifier: add.verifier },
        ]
  return { changes: [{ kind: 'securityChanged', rows: [{ kind: 'userSet', user: { ...user, tokens } }] }] }
}
