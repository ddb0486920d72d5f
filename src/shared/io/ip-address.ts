import { lookup } from 'node:dns/promises'
import { BlockList, isIP } from 'node:net'

/** True if the text is an address, of either version, and not a name. An IPv6 address has no brackets here. */
export function isIpAddress(text: string): boolean {
  return isIP(text) > 0
}

const loopback = new BlockList()
loopback.addSubnet('127.0.0.0', 8, 'ipv4')
loopback.addAddress('::1', 'ipv6')

/** Returns whether a name or an address is a loopback address, which only this machine reaches. Null: the name is not known here. */
export async function isLoopback(host: string): Promise<boolean | null> {
  const found = await lookup(host).catch(() => null)
  return found === null ? null : loopback.check(found.address, found.family === 6 ? 'ipv6' : 'ipv4')
}

/** Returns the address that stands for all of this machine's: that of IPv6 if its name has no other kind of address. */
export async function everyAddressFor(name: string): Promise<string> {
  const found = await lookup(name, { all: true }).catch(() => [])
  return found.length > 0 && found.every(({ family }) => family === 6) ? '::' : '0.0.0.0'
}
