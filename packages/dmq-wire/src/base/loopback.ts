import { plainHost } from './node-address.ts'

/** Returns whether a name or an address stands for this machine wherever it is used. It asks no DNS, which could answer differently later. */
export function namesLoopback(host: string): boolean {
  return /^(?:(?:.+\.)?localhost\.?|(?:::ffff:)?127(?:\.\d{1,3}){3}|::1)$/i.test(plainHost(host))
}
