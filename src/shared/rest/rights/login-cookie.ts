/** A token in a cookie, for browsers: scripts cannot read it, and event streams can send no header. */

import { parseCookie, stringifySetCookie } from 'cookie'

/** Cookies know no ports. With the cluster in the name, its nodes on one host share a login, and other clusters there do not disturb it. */
export function cookieNameOf(clusterId: string | null): string {
  return `dmq-${(clusterId ?? '').replaceAll(/\W/g, '').slice(0, 12)}`
}

export function readCookie(header: string | undefined, name: string): string | null {
  return parseCookie(header ?? '')[name] ?? null
}

export function setCookieText(
  name: string,
  token: string,
  {
    path,
    lifetimeMs,
    isEncrypted,
  }: { readonly path: string; readonly lifetimeMs: number; readonly isEncrypted: boolean },
): string {
  const maxAge = Math.ceil(lifetimeMs / 1_000)
  return stringifySetCookie({
    name,
    value: token,
    path,
    maxAge,
    httpOnly: true,
    sameSite: 'strict',
    secure: isEncrypted,
  })
}
