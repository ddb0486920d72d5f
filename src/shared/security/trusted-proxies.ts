import { EVERY } from 'dmq-wire/security/acl'
import { type Origin, plainAddress } from 'dmq-wire/security/caller'
import { hostFault, hostMatches, isNetwork } from './acl-host.ts'

/** Reads addresses and networks with commas between them. Throws if the text has something else. */
export function parseTrustedProxies(text: string): string[] {
  const proxies = text.split(/[\s,]+/).filter(one => one !== '')
  const wrong = proxies.find(one => one === EVERY || hostFault(one) !== null)
  if (wrong === undefined) return proxies
  throw new Error(`expected IP addresses, or networks such as 10.0.0.0/8, got ${JSON.stringify(wrong)}`)
}

/**
 * Returns where a request comes from, by its `X-Forwarded-For`. Each proxy appends the address of its peer. So the list is
 * read from its end, for as long as a trusted proxy has written it: the client may have made up the rest.
 */
export function behindProxies(origin: Origin, forwardedFor: string, proxies: readonly string[]): Origin {
  let { address } = origin
  for (const entry of forwardedFor.split(',').reverse()) {
    if (!proxies.some(proxy => hostMatches(proxy, address))) break
    // Some proxies add the port.
    const hop = entry.trim().replace(/^\[(.*)\](?::\d+)?$|^([\d.]+):\d+$/, '$1$2')
    if (hop === EVERY || isNetwork(hop) || hop.includes('%') || hostFault(hop) !== null) break
    address = plainAddress(hop)
  }
  return address === origin.address ? origin : { ...origin, address, proxy: origin.address }
}
