import type { Acl } from 'dmq-wire/security/acl'
import type { ForeignLogin } from 'dmq-wire/security/caller'
import { USER } from 'dmq-wire/security/caller'
import { isOpen } from '../../security/mode.ts'
import { ADMIN, roleNameFault } from '../../security/roles.ts'
import type { SecurityChange } from '../../security/security-table.ts'
import type { Credential, CredentialKind, User } from '../../security/user.ts'
import { hasSecret, userNameFault } from '../../security/user.ts'
import { canonical } from '../canonical.ts'
import type { Decision, Moment, Rejection } from '../decision.ts'
import { reject } from '../decision.ts'
import { ACCESS_CAN_BE_REVOKED, supports } from '../features.ts'
import type { Image } from '../image.ts'
import * as changeAcls from './change-acls.ts'
import { rowsToAdd } from './change-revocations.ts'

export const USERS_MAX = 100_000
const ROLES_MAX = 100

/** Creates, changes or deletes a user. It has verifiers, never a password. */
export type ChangeUserCommand = {
  readonly type: 'ChangeUserCommand'
  readonly time: number
  readonly name: string
  /** `upsert` is Kafka's: it makes a user that is not there, and deletes one of which nothing is left. `delete` takes its ACLs too. */
  readonly action: 'create' | 'change' | 'upsert' | 'delete'
  /** Null removes a credential. */
  readonly credentials?: Readonly<Partial<Record<CredentialKind, Credential | null>>>
  /** `begin`: the secret until now stays good beside `credentials`, and so do its connections. `end`: it does not any more. */
  readonly rotation?: 'begin' | 'end'
  readonly allows?: readonly ForeignLogin[]
  readonly addRoles?: readonly string[]
  readonly removeRoles?: readonly string[]
  readonly addAcls?: readonly Acl[]
}

export function decide(image: Image, command: ChangeUserCommand, moment: Moment): Decision {
  const { name, action, addRoles = [], addAcls = [] } = command
  const { security } = image
  const before = security.users.get(name)
  const fault = userNameFault(name) ?? addRoles.map(roleNameFault).find(one => one !== null) ?? null
  if (before === undefined && (action === 'change' || action === 'delete')) return unknownUser(name)
  if (fault !== null) return reject('INVALID_REQUEST', fault)
  if (before !== undefined && action === 'create')
    return reject('USER_ALREADY_EXISTS', `the user ${name} exists already`)
  if (before === undefined && security.users.size >= USERS_MAX)
    return reject('INVALID_REQUEST', `a cluster has at most ${USERS_MAX} users; delete some`)

  if (command.rotation === 'begin' && before?.previous !== undefined)
    return reject(
      'INVALID_REQUEST',
      `${name} has two secrets already. End the older one first: dmq user retire-secret. If nobody has the newer one, set a secret without --keep-old instead`,
    )

  const user = action === 'delete' ? null : changed(before, command, moment)
  if (user !== null && user.roles.length > ROLES_MAX)
    return reject('INVALID_REQUEST', `a user has at most ${ROLES_MAX} roles`)
  const isLastAdmin = security.enabledAdmins.join('\n') === name && !isOpen(security.mode)
  const staysAdmin = user?.roles.includes(ADMIN) === true && (action !== 'upsert' || hasSecret(user))
  if (isLastAdmin && !staysAdmin)
    return reject(
      'LAST_ADMIN',
      `${name} is the last administrator. Give the role ${ADMIN} to another user first`,
    )

  const isGone = user === null || (action === 'upsert' && !hasSecret(user) && user.roles.length === 0)
  const remove = action === 'delete' ? [{ principal: `${USER}${name}` }] : []
  const acls = changeAcls.decide(image, { add: addAcls, remove })
  if ('rejected' in acls) return acls
  const isSame = isGone ? before === undefined : canonical(user) === canonical(before)
  const row: SecurityChange = isGone ? { kind: 'userRemoved', name } : { kind: 'userSet', user }
  const rows = [row, ...deletionRows(image, command, !isGone)]
  return { changes: isSame ? acls.changes : [{ kind: 'securityChanged', rows }, ...acls.changes] }
}

export function unknownUser(name: string): Rejection {
  return reject('UNKNOWN_USER', `there is no user ${JSON.stringify(name.slice(0, 300))}`)
}

/** A deleted name stays shut out until a user has it again: its certificates and tokens would still log in, and its DENY rules are gone. */
function deletionRows(
  { security, cluster }: Image,
  { name, action }: ChangeUserCommand,
  exists: boolean,
): SecurityChange[] {
  if (!supports(cluster, ACCESS_CAN_BE_REVOKED)) return []
  const deletion = { type: 'deletedUser', id: name } as const
  const known = security.revocationOf(deletion)
  if (action === 'delete') return rowsToAdd(security, [deletion])
  return exists && known?.type === 'deletedUser' ? [{ kind: 'revocationRemoved', revocation: known }] : []
}

export function newUser(name: string, { version, time }: Moment): User {
  return { name, roles: [], credentials: {}, credentialsVersion: version, tokens: [], createdAt: time }
}

function changed(before: User | undefined, command: ChangeUserCommand, moment: Moment): User {
  const { name, addRoles = [], removeRoles = [] } = command
  const { allows: allowed = [], ...user } = withSecrets(before ?? newUser(name, moment), command, moment)
  const roles = [...new Set([...user.roles, ...addRoles])].filter(role => !removeRoles.includes(role)).sort()
  const allows = [...new Set(command.allows ?? allowed)].sort()
  return allows.length === 0 ? { ...user, roles } : { ...user, roles, allows }
}

function withSecrets(before: User, { credentials, rotation }: ChangeUserCommand, { version }: Moment): User {
  const { previous, ...user } = before
  // Tokens do not tell with which secret they were made.
  if (credentials === undefined)
    return rotation === 'end' && previous !== undefined ? { ...user, tokens: [] } : before
  const left = Object.entries({ ...user.credentials, ...credentials }).filter(
    ([, credential]) => credential !== null,
  )
  const renewed = { ...user, credentials: Object.fromEntries(left), credentialsVersion: version }
  return rotation === 'begin' && hasSecret(user)
    ? { ...renewed, previous: { credentials: user.credentials, version: user.credentialsVersion } }
    : { ...renewed, tokens: [] }
}
