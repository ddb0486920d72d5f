/** Returns `host` and `port` options if the URL has an IPv6 address. The driver would cut that address at its first colon. */
export function postgresHost(given: string): object {
  const url = URL.parse(given)
  if (!url?.hostname.startsWith('[')) return {}
  return { host: [url.hostname.slice(1, -1)], port: [Number(url.port || 5432)] }
}
