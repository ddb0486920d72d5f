import { namesLoopback } from 'dmq-wire/base/loopback'
import { plainHost } from 'dmq-wire/base/node-address'
import { isIpAddress } from '../io/ip-address.ts'

/**
 * Names of this node that a request may have in its `Host` header. A web page can have its own name lead to any address (DNS
 * rebinding); its requests then look like those of this node's own pages, except for the name. Any machine of a local network
 * can announce a name under `.local`, or one without a dot. So a name counts only if it is configured.
 */
export class OwnHosts {
  readonly #names: ReadonlySet<string>

  constructor(names: readonly string[]) {
    this.#names = new Set(names.map(plain))
  }

  /** `host`: as in the header, with or without a port. `certificate`: the one that this node has shown on the connection. */
  has(
    host: string,
    certificate?: () => { checkHost(name: string): string | undefined } | undefined,
  ): boolean {
    const name = plain(host.replace(/:\d*$/, ''))
    if (isIpAddress(name) || namesLoopback(name) || this.#names.has(name)) return true
    return /^[\w.-]+$/.test(name) && certificate?.()?.checkHost(name) !== undefined
  }
}

function plain(name: string): string {
  return plainHost(name).toLowerCase().replace(/\.$/, '')
}
