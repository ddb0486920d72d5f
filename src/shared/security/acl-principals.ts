// Warnings about names that are probably misspelt. They are no errors: a rule may come before its user, and users with a
// certificate or a token need not be created.

import type { ResourceType } from 'dmq-wire/security/acl'
import { EVERY, RESOURCE_TYPES } from 'dmq-wire/security/acl'
import { ANONYMOUS, ROLE, userNameOf } from 'dmq-wire/security/caller'
import { BUILT_IN_ROLES } from './roles.ts'
import type { SecurityTable } from './security-table.ts'

const TYPES = Object.keys(RESOURCE_TYPES) as ResourceType[]

function isDefinedRole({ acls }: SecurityTable, role: string): boolean {
  return BUILT_IN_ROLES.has(role) || TYPES.some(type => !acls.of(`${ROLE}${role}`, type).next().done)
}

/** Returns a warning for each role that gives its members nothing. */
export function roleWarnings(table: SecurityTable, roles: Iterable<string>): string[] {
  return [...new Set(roles)]
    .filter(role => !isDefinedRole(table, role))
    .map(
      role =>
        `the role ${role} is not built in (${[...BUILT_IN_ROLES.keys()].join(', ')}) and has no ACLs, so it gives no permissions. dmq role create makes a role`,
    )
}

/** Returns a warning for each principal of new ACLs that names nobody known. `table` does not have these ACLs yet. */
export function principalWarnings(table: SecurityTable, principals: Iterable<string>): string[] {
  const granted = new Set(table.users.values().flatMap(({ roles }) => roles))
  return [...new Set(principals)].flatMap(principal => {
    if (principal.startsWith(ROLE)) {
      const role = principal.slice(ROLE.length)
      return isDefinedRole(table, role) || granted.has(role)
        ? []
        : `the role ${role} is new, and no user has it. dmq role list shows the roles`
    }
    const user = userNameOf(principal)
    if (user === null) return `${principal} matches nobody; a principal is User:name or Role:name`
    return user === EVERY || principal === ANONYMOUS || table.users.has(user)
      ? []
      : `there is no user ${user}. Its rules apply only if a certificate or an issuer's token has that name, or once it is created`
  })
}
