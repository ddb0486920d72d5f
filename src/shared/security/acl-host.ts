// The host of an ACL: `*`, an IP address, or a network in CIDR notation (KIP-1276).

import { EVERY } from 'dmq-wire/security/acl'
import { plainAddress } from 'dmq-wire/security/caller'

type Address = { readonly bits: 32 | 128; readonly value: bigint }
type Network = Address & { readonly prefixLength: number }

export function isNetwork(host: string): boolean {
  return host.includes('/')
}

/** `address` is that of a client's socket. An IPv4 client is in no IPv6 network, as in Kafka. */
export function hostMatches(host: string, address: string): boolean {
  if (host === EVERY) return true
  if (!isNetwork(host)) return plainAddress(host) === plainAddress(address)
  const network = parseNetwork(host)
  const client = parseAddress(withoutZone(address))
  if (network === null || client?.bits !== network.bits) return false
  return (client.value ^ network.value) >> BigInt(network.bits - network.prefixLength) === 0n
}

/**
 * Says why no client can ever match a host; null: some can. Only the APIs ask. The command does not, because logs of
 * earlier releases have such rules, and must replay to the same state.
 */
export function hostFault(host: string): string | null {
  if (host === EVERY || (isNetwork(host) ? parseNetwork(host) : parseAddress(withoutZone(host))) !== null)
    return null
  return `the host is ${JSON.stringify(host.slice(0, 100))}, which no client can match; expected *, an IP address, or a network such as 10.0.0.0/8 or 2001:db8::/32`
}

function parseNetwork(text: string): Network | null {
  const [, base = '', length] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? []
  const address = parseAddress(base)
  const prefixLength = Number(length)
  if (address === null || prefixLength > address.bits) return null
  // The prefix of an IPv4-mapped network counts IPv6 bits, and its clients have IPv4 addresses. Kafka refuses it too.
  return base.includes(':') && address.bits === 32 ? null : { ...address, prefixLength }
}

function parseAddress(text: string): Address | null {
  const plain = plainAddress(text)
  if (!plain.includes(':')) {
    const octets = plain.split('.')
    const isLegal =
      octets.length === 4 && octets.every(one => /^(0|[1-9]\d*)$/.test(one) && Number(one) < 256)
    return isLegal ? { bits: 32, value: octets.reduce((sum, one) => (sum << 8n) | BigInt(one), 0n) } : null
  }
  if (!/^[\da-f:]+$/.test(plain) || URL.parse(`http://[${plain}]`) === null) return null
  const [head = [], tail = []] = plain.split('::').map(part => part.split(':').filter(group => group !== ''))
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill('0'), ...tail]
  return { bits: 128, value: groups.reduce((sum, group) => (sum << 16n) | BigInt(`0x${group}`), 0n) }
}

/** A link-local IPv6 address ends with its interface, as `fe80::1%eth0` does. */
function withoutZone(address: string): string {
  return address.includes(':') ? address.replace(/%.+$/, '') : address
}
