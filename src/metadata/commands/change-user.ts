import type { Acl } from '../../security/acl.ts'
import { USER } from '../../security/caller.ts'
import { isOpen } from '../../security/mode.ts'
import { ADMIN, roleNameFault } from '../../security/roles.ts'
import type { SecurityChange } from '../../security/security-table.ts'
import type { Credential, CredentialKind, User } from '../../security/user.ts'
import { userNameFault } from '../../security/user.ts'
import { canonical } from '../canonical.ts'
import type { Decision, Moment, Rejection } from '../decision.ts'
import { reject } from '../decision.ts'
import type { Image } from '../image.ts'
import * as changeAcls from './change-acls.ts'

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

  const user = action === 'delete' ? null : changed(before, command, moment)
  if (user !== null && user.roles.length > ROLES_MAX)
    return reject('INVALID_REQUEST', `a user has at most ${ROLES_MAX} roles`)
  const isLastAdmin = security.admins.size === 1 && security.admins.has(name) && !isOpen(security.mode)
  const staysAdmin = user?.roles.includes(ADMIN) === true && (action !== 'upsert' || hasCredentials(user))
  if (isLastAdmin && !staysAdmin)
    return reject(
      'LAST_ADMIN',
      `${name} is the last administrator. Give the role ${ADMIN} to another user first`,
    )

  const isGone = user === null || (action === 'upsert' && !hasCredentials(user) && user.roles.length === 0)
  const remove = action === 'delete' ? [{ principal: `${USER}${name}` }] : []
  const acls = changeAcls.decide(image, { add: addAcls, remove })
  if ('rejected' in acls) return acls
  const isSame = isGone ? before === undefined : canonical(user) === canonical(before)
  const row: SecurityChange = isGone ? { kind: 'userRemoved', name } : { kind: 'userSet', user }
  return { changes: isSame ? acls.changes : [{ kind: 'securityChanged', rows: [row] }, ...acls.changes] }
}

export function unknownUser(name: string): Rejection {
  return reject('UNKNOWN_USER', `there is no user ${JSON.stringify(name.slice(0, 300))}`)
}

function hasCredentials({ credentials }: User): boolean {
  return Object.keys(credentials).length > 0
}

function changed(
  before: User | undefined,
  { name, credentials, addRoles = [], removeRoles = [] }: ChangeUserCommand,
  { version, time }: Moment,
): User {
  const user = before ?? {
    name,
    roles: [],
    credentials: {},
    credentialsVersion: version,
    tokens: [],
    createdAt: time,
  }
  const roles = [...new Set([...user.roles, ...addRoles])].filter(role => !removeRoles.includes(role)).sort()
  if (credentials === undefined) return { ...user, roles }
  const left = Object.entries({ ...user.credentials, ...credentials }).filter(
    ([, credential]) => credential !== null,
  )
  return { ...user, roles, credentials: Object.fromEntries(left), credentialsVersion: version, tokens: [] }
}
