import type { Image } from '../../../shared/metadata/image.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { kafkaAddressOf } from '../../broker/listener.ts'

type Endpoint = {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

/** Names the leaders of partitions that a client has asked the wrong broker for (KIP-951), for one answer. */
export class LeaderHints {
  readonly #image: Image
  readonly #listener: string
  #endpoints: Map<number, Endpoint> | null = null

  constructor(image: Image, listener: string) {
    this.#image = image
    this.#listener = listener
  }

  /** Returns the field that names the leader. None if the client could not reach it. */
  of(topic: Topic | undefined, index: number): { currentLeader?: { leaderId: number; leaderEpoch: number } } {
    const row = topic && this.#image.topicById(topic.id)?.rows[index]
    if (row === undefined) return {}
    const { leader, leaderEpoch } = this.#image.partition(row)
    const address = leader === null ? null : kafkaAddressOf(this.#image, leader, this.#listener)
    if (leader === null || address === null) return {}
    this.#endpoints ??= new Map()
    this.#endpoints.set(leader, { nodeId: leader, ...address, rack: this.#image.broker(leader)!.rack })
    return { currentLeader: { leaderId: leader, leaderEpoch } }
  }

  /** The field with the addresses of all leaders that were named. */
  get endpoints(): { nodeEndpoints?: Endpoint[] } {
    return this.#endpoints === null ? {} : { nodeEndpoints: [...this.#endpoints.values()] }
  }
}
