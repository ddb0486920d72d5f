/** The address of a node. An IPv6 host has no brackets here. */
export type NodeAddress = { readonly host: string; readonly port: number }

/** Returns `host:port`; an IPv6 address goes in brackets. */
export function hostPort(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

export function httpUrl(host: string, port: number): string {
  return `http://${hostPort(host, port)}`
}

/** Reads `http://host:9091`, or `host:9091` for short; null: it is neither. */
export function nodeUrl(text: string): string | null {
  const url = /^(\[[\da-f:.]+\]|[\w.-]+):\d{1,5}\/?$/i.test(text) ? `http://${text}` : text
  const isUrl = /^https?:\/\//i.test(url) && URL.canParse(url)
  return isUrl ? url.replace(/\/$/, '').replace(/^\w+/, scheme => scheme.toLowerCase()) : null
}

/** Returns a node's URL as people type it. Among themselves, nodes name each other with `http://`, also where they speak TLS. */
export function servedUrl(url: string, hasTls: boolean): string {
  return hasTls ? url.replace(/^http:/, 'https:') : url
}

/** Returns `host:port` of a node's URL, for a message that does not know whether that node speaks TLS. */
export function withoutScheme(url: string): string {
  return url.replace(/^\w+:\/\//, '')
}

/** Removes the brackets that people may write around an IPv6 address. */
export function plainHost(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1')
}

/** True for `0.0.0.0` and `::`, in any spelling. */
export function isEveryAddress(host: string): boolean {
  return ['0.0.0.0', '[::]', '[::ffff:0:0]'].includes(URL.parse(httpUrl(plainHost(host), 1))?.hostname ?? '')
}

/** Says why other machines cannot reach a node at this host; null: nothing is wrong with it. */
export function hostFault(host: string): string | null {
  const plain = plainHost(host)
  if (plain.includes('//')) return 'is a URL; a host is expected, without http://'
  if (plain.includes('%')) return 'has a zone, which means nothing on other machines'
  if (isEveryAddress(plain))
    return 'stands for every address of a machine: others cannot reach a node there. Name the machine; --host makes a node listen everywhere'
  if (/^[^:]+:\d*$/.test(plain)) return 'has a port, which has a field of its own'
  const url = URL.parse(httpUrl(plain, 1))
  return url === null || url.pathname !== '/' || url.username !== '' ? 'is not a host' : null
}

/** The address in a URL such as `http://host:9091`; null: it is not of this form. */
export function addressOf(given: string): NodeAddress | null {
  const url = URL.parse(given)
  if (url === null || `http://${url.host}/` !== url.href || url.port === '0') return null
  const host = plainHost(url.hostname)
  return hostFault(host) === null ? { host, port: url.port === '' ? 80 : Number(url.port) } : null
}
