import { roleNameFault } from './roles.ts'

export type Claims = Readonly<Record<string, unknown>>

/** How the claims of an issuer's token become a user and its roles. */
export type ClaimRules = {
  readonly userClaim: string
  /** A name, or a path with dots such as `realm_access.roles`. */
  readonly groupsClaim: string
  /** Roles by group. A group that is not here gives none, so nobody gets a role by naming a group after it. */
  readonly groupRoles: ReadonlyMap<string, readonly string[]>
}

/** Reads pairs such as `platform=admin,analysts=viewer`. Throws if the text has something else. */
export function groupRolesIn(text: string): ClaimRules['groupRoles'] {
  const roles = new Map<string, string[]>()
  for (const pair of text.split(',').filter(one => one.trim() !== '')) {
    const [, group, role] = /^\s*(.*\S)\s*=\s*([^=]*?)\s*$/.exec(pair) ?? []
    const fault =
      role === undefined ? `expected GROUP=ROLE, got ${JSON.stringify(pair)}` : roleNameFault(role)
    if (fault !== null) throw new Error(fault)
    roles.set(group!, [...(roles.get(group!) ?? []), role!])
  }
  return roles
}

export function claimAt(claims: Claims, path: string): unknown {
  // The names of claims are often URLs, which have dots.
  if (Object.hasOwn(claims, path)) return claims[path]
  return path.split('.').reduce<unknown>((inner, name) => (inner as Claims | undefined)?.[name], claims)
}

/** Throws if the claims name no user. */
export function identityIn(
  claims: Claims,
  { userClaim, groupsClaim, groupRoles }: ClaimRules,
): { name: string; roles: string[] } {
  const name = claims[userClaim]
  if (typeof name !== 'string') throw new Error(`it has no claim ${userClaim}`)
  // Many issuers let people enter any address.
  if (userClaim === 'email' && String(claims.email_verified) === 'false')
    throw new Error('its email address is not verified')
  const groups = [claimAt(claims, groupsClaim)].flat().filter(group => typeof group === 'string')
  return { name, roles: [...new Set(groups.flatMap(group => groupRoles.get(group) ?? []))].sort() }
}
