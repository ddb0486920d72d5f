import type { SecurityOptions, UserOptions } from './types.ts'

/** Returns all users of a cluster, each with its password. */
export function usersOf({
  users = {},
}: SecurityOptions): Map<string, UserOptions & { readonly password: string }> {
  const all = { ...users, admin: { ...users.admin, roles: ['admin'] } }
  return new Map(
    Object.entries<UserOptions>(all).map(([name, user]) => [
      name,
      { ...user, password: user.password ?? `${name}-secret` },
    ]),
  )
}
