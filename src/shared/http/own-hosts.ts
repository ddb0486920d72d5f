import { plainHost } from '../base/node-address.ts'
import { isIpAddress } from '../io/ip-address.ts'

/** Domains in which nobody can register a name on the Internet. */
const PRIVATE_DOMAIN = /(^|\.)(localhost|local|internal|lan|intranet|test|svc|home\.arpa)$/

/**
 * Names of this node that a request may have in its `Host` header. A web page can have its own name lead to any address (DNS
 * rebinding); its requests then look like those of this node's own pages, except for the name. So a name that somebody may
 * have registered counts only if it is configured.
 */
export class OwnHosts {
  readonly #names: ReadonlySet<string>

  constructor(names: readonly string[]) {
    this.#names = new Set(names.map(plain))
  }

  /** `host`: as in the header, with or without a port. */
  has(host: string): boolean {
    const name = plain(host.replace(/:\d*$/, ''))
    return isIpAddress(name) || !name.includes('.') || PRIVATE_DOMAIN.test(name) || this.#names.has(name)
  }
}

function plain(name: string): string {
  return plainHost(name).toLowerCase().replace(/\.$/, '')
}
