import { httpUrl } from 'dmq-wire/base/node-address'
import type { MetadataNode } from '../../metadata-node/node/metadata-node.ts'
import { membersOf } from '../../metadata-node/raft/voters.ts'
import type { Service } from '../../shared/io/services.ts'

/** REST addresses of the metadata nodes: from the configuration file, from the nodes themselves, or from the log. */
export class MetadataAddresses {
  readonly #node: MetadataNode
  readonly #configured: ReadonlyMap<number, string>
  readonly #announced = new Map<number, string>()

  constructor(services: readonly Service[], node: MetadataNode) {
    this.#node = node
    this.#configured = new Map(services.map(({ id, url }) => [id, url]))
  }

  announced(nodeId: number, url: string): void {
    this.#announced.set(nodeId, url)
  }

  of(nodeId: number): string | undefined {
    // A node that is not connected may have moved. The address that it has announced then comes before the configured one.
    const moved = this.#node.isConnected(nodeId) ? undefined : this.#announced.get(nodeId)
    return moved ?? this.#configured.get(nodeId) ?? this.#recorded(nodeId)
  }

  /** Returns the address that the node gives as its own. The configuration file here may have a proxy or an alias. */
  ownOf(nodeId: number): string | undefined {
    return this.#announced.get(nodeId) ?? this.of(nodeId)
  }

  /** A node that joined later need not be in the configuration file. */
  #recorded(nodeId: number): string | undefined {
    const member = membersOf(this.#node.consensus.configuration).find(({ id }) => id === nodeId)
    return member?.host === undefined || member.port === undefined
      ? undefined
      : httpUrl(member.host, member.port)
  }
}
