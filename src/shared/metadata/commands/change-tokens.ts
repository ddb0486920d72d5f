import { revocationText } from '../../security/revocation.ts'
import { type Token, userNameFault } from '../../security/user.ts'
import type { Decision, Moment } from '../decision.ts'
import { reject } from '../decision.ts'
import type { Image } from '../image.ts'
import { newUser, USERS_MAX, unknownUser } from './change-user.ts'

/** Logins of one user at a time. A further one ends the one that would expire first. */
const TOKENS_MAX = 100

/** A user logs in over REST, or out. */
export type ChangeTokensCommand = {
  readonly type: 'ChangeTokensCommand'
  readonly time: number
  readonly name: string
  /** `credentialsVersion`: that with which the user has logged in, unless it has by single sign-on. */
  readonly add?: Omit<Token, 'issuerRoles'> & { readonly credentialsVersion?: number }
  /** Set for single sign-on, which creates the user if there is none. */
  readonly issuerRoles?: readonly string[]
  /** Ids of tokens. */
  readonly remove?: readonly string[]
}

export function decide(
  { security }: Image,
  { name, add, issuerRoles, remove = [] }: ChangeTokensCommand,
  moment: Moment,
): Decision {
  const { time } = moment
  const isCreated =
    issuerRoles !== undefined && userNameFault(name) === null && security.users.size < USERS_MAX
  const user = security.users.get(name) ?? (isCreated ? newUser(name, moment) : undefined)
  if (user === undefined) return unknownUser(name)
  const revocation = add && security.revocationOf({ type: 'disabledUser', id: name })
  if (revocation !== undefined) return reject('UNAUTHENTICATED', revocationText(revocation))
  const versions = [user.credentialsVersion, user.previous?.version]
  if (add !== undefined && issuerRoles === undefined && !versions.includes(add.credentialsVersion!))
    return reject('UNAUTHENTICATED', 'the password has just been changed; log in with the new one')

  const kept = user.tokens.filter(({ id, expiresAt }) => expiresAt > time && !remove.includes(id))
  if (add === undefined && kept.length === user.tokens.length) return { changes: [] }
  const tokens =
    add === undefined
      ? kept
      : [
          ...kept.toSorted((a, b) => a.expiresAt - b.expiresAt).slice(1 - TOKENS_MAX),
          {
            id: add.id,
            expiresAt: add.expiresAt,
            verifier: add.verifier,
            ...(issuerRoles && { issuerRoles }),
          },
        ]
  return { changes: [{ kind: 'securityChanged', rows: [{ kind: 'userSet', user: { ...user, tokens } }] }] }
}
