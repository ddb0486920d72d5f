// The option that maps an issuer's groups to roles: `platform=admin,analysts=viewer`.

import { roleNameFault } from './roles.ts'

/** Roles by group. A group that is not here gives none, so nobody gets a role by naming a group after it. */
export type GroupRoles = ReadonlyMap<string, readonly string[]>

/** A piece ends at a comma, unless that is in the quotes of a group, or follows a backslash as in LDAP. */
const PIECE = /(?:\s*"[^"]*")?(?:\\.|[^,])*/gs
/** The attribute types of RFC 4514. */
const LDAP_PIECE = /^\s*(cn|ou|dc|o|uid|l|st|c|street)\s*=/i
const QUOTES = 'Put a group with commas in quotes: "GROUP"=ROLE'

/** Throws if the text has something else than such pairs. */
export function parseGroupRoles(text: string): GroupRoles {
  const roles = new Map<string, string[]>()
  for (const pair of parsePairs(text)) {
    const [, quoted, group = quoted, role] = /^\s*(?:"([^"]+)"|(.*\S))\s*=\s*([^=]*?)\s*$/.exec(pair) ?? []
    const fault =
      role === undefined ? `expected GROUP=ROLE, got ${JSON.stringify(pair)}. ${QUOTES}` : roleNameFault(role)
    if (fault !== null) throw new Error(fault)
    roles.set(group!, [...(roles.get(group!) ?? []), role!])
  }
  return roles
}

/** Keeps an LDAP name together: of `CN=Platform,OU=Groups,DC=example=admin`, only the last piece has a role. */
function parsePairs(text: string): string[] {
  const pieces = text.match(PIECE)!.filter(piece => piece.trim() !== '')
  const hasRole = (piece: string): boolean => piece.replaceAll(/\\./g, '').split('=').length > 2
  const pairs: string[] = []
  for (let at = 0; at < pieces.length;) {
    const rest = pieces.slice(at)
    const end = LDAP_PIECE.test(rest[0]!)
      ? rest.findIndex(piece => LDAP_PIECE.test(piece) && hasRole(piece))
      : 0
    const name = rest.slice(0, Math.max(0, end) + 1)
    if (end > 0 && !name.every(piece => LDAP_PIECE.test(piece)))
      throw new Error(`${JSON.stringify(name.join())} may be one LDAP name, or several groups. ${QUOTES}`)
    if (end < 0 && LDAP_PIECE.test(rest[1] ?? ''))
      throw new Error(`expected GROUP=ROLE, got an LDAP name without a role: ${JSON.stringify(rest.join())}`)
    pairs.push(name.join())
    at += name.length
  }
  return pairs
}
