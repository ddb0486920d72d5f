import { roleWarnings } from '../shared/security/acl-principals.ts'
import { parseGroupRoles } from '../shared/security/group-roles.ts'
import type { SecurityTable } from '../shared/security/security-table.ts'

/** How long a metadata node waits for the newest metadata before the check. */
export const CATCH_UP_MS = 30_000

/**
 * Returns a function to call with current metadata. It warns once of each role in `sasl.oauthbearer.group.roles` that
 * gives no rights. A start cannot refuse such a role, because roles are made in the running cluster.
 */
export function groupRoleWatch(
  option: string | null,
  log: (level: 'warn', event: 'security.role', text: string) => void,
): (table: SecurityTable) => void {
  const roles = [...parseGroupRoles(option ?? '').values()].flat()
  let told: readonly string[] = []
  return table => {
    const warnings = roleWarnings(table, roles)
    for (const warning of warnings)
      if (!told.includes(warning)) log('warn', 'security.role', `sasl.oauthbearer.group.roles: ${warning}`)
    told = warnings
  }
}
