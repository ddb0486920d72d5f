/** A token in a cookie, for browsers: scripts cannot read it, and event streams can send no header. */

/** Cookies know no ports. With the cluster in the name, its nodes on one host share a login, and other clusters there do not disturb it. */
export function cookieNameOf(clusterId: string | null): string {
  return `dmq-${(clusterId ?? '').replaceAll(/\W/g, '').slice(0, 12)}`
}

export function cookieIn(header: string | undefined, name: string): string | null {
  const pair = header?.split(';').find(one => one.trim().startsWith(`${name}=`))
  return pair?.trim().slice(name.length + 1) ?? null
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
  const attributes = `Path=${path}; Max-Age=${Math.ceil(lifetimeMs / 1_000)}; HttpOnly; SameSite=Strict`
  return `${name}=${token}; ${attributes}${isEncrypted ? '; Secure' : ''}`
}
