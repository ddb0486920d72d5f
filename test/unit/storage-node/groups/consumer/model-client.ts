import { ConsumerGroup } from '../../../../../src/storage-node/groups/consumer/consumer-group.ts'
import type { ConsumerDetails } from '../../../../../src/storage-node/groups/consumer/consumer-member.ts'
import type { ConsumerHeartbeat, Topics } from '../../../../../src/storage-node/groups/consumer/messages.ts'
import {
  joined,
  NO_PARTITIONS,
  type Partitions,
  partitionsOf,
} from '../../../../../src/storage-node/groups/consumer/partitions.ts'

export const REBALANCE_MS = 60_000
export const HEARTBEAT_MS = 5_000

/** Topics whose ids are their names. */
export class ModelTopics implements Topics {
  version = 0
  readonly #sizes = new Map<string, number>()

  constructor(sizes: Readonly<Record<string, number>>) {
    for (const [name, partitions] of Object.entries(sizes)) this.set(name, partitions)
  }

  /** Sets the number of partitions of a topic; 0 deletes it. */
  set(name: string, partitions: number): void {
    this.version += 1
    if (partitions === 0) this.#sizes.delete(name)
    else this.#sizes.set(name, partitions)
  }

  named(name: string) {
    const partitions = this.#sizes.get(name)
    return partitions === undefined ? undefined : { id: name, partitions }
  }

  matching(pattern: string): readonly string[] {
    return [...this.#sizes.keys()].filter(name => new RegExp(pattern).test(name))
  }
}

/** A member that behaves like Kafka's client: it keeps the assignment of the last answer, and reports it with its next heartbeat. */
export class ModelClient {
  readonly id: string
  readonly group: ConsumerGroup
  details: Partial<ConsumerDetails>
  epoch = 0
  owned: Partitions = NO_PARTITIONS
  /** Partitions that it reads. They include those that it must give up: it may read these until its next heartbeat. */
  reads: Partitions = NO_PARTITIONS
  /** True after a lost answer: the next heartbeat then repeats everything, and asks for a full answer. */
  isUnsure = true

  constructor(group: ConsumerGroup, id: string, details: Partial<ConsumerDetails> = {}) {
    this.group = group
    this.id = id
    this.details = { clientId: id, rebalanceTimeoutMs: REBALANCE_MS, topicNames: ['t'], ...details }
  }

  /** Sends a heartbeat. Returns the error, or the partitions that the member has from now on. `isLost`: the answer gets lost. */
  heartbeat(now: number, isLost = false): string {
    this.reads = this.owned
    const answer = this.group.heartbeat(this.#request(), now)
    if (isLost) {
      this.isUnsure = true
      return 'lost'
    }

    this.isUnsure = typeof answer === 'string'
    if (typeof answer === 'string') {
      this.epoch = 0
      this.owned = NO_PARTITIONS
      this.reads = NO_PARTITIONS
      return answer
    }

    this.epoch = answer.epoch
    const before = this.owned
    this.owned = answer.assigned ?? before
    this.reads = joined(before, this.owned)
    return this.has
  }

  #request(): ConsumerHeartbeat {
    const { isUnsure, epoch, owned } = this
    return {
      memberId: this.id,
      epoch,
      instanceId: this.details.instanceId ?? null,
      owned,
      details: isUnsure || epoch === 0 ? this.details : {},
      asksForAll: isUnsure,
    }
  }

  leave(now: number, epoch = -1): void {
    this.group.heartbeat({ ...this.#request(), epoch }, now)
    this.epoch = 0
    this.owned = NO_PARTITIONS
    this.reads = NO_PARTITIONS
  }

  /** Partitions of the member as text: `t 0 1, u 0`. */
  get has(): string {
    return textOf(this.owned)
  }
}

export function textOf(partitions: Partitions): string {
  const topics = [...partitions].sort(([a], [b]) => (a < b ? -1 : 1))
  return (
    topics.map(([name, some]) => [name, ...[...some].sort((a, b) => a - b)].join(' ')).join(', ') || 'nothing'
  )
}

export function all(sizes: Readonly<Record<string, number>>): Partitions {
  return partitionsOf(
    Object.entries(sizes).map(([name, size]) => [name, Array.from({ length: size }, (_, i) => i)]),
  )
}

/** A group whose time passes only when a test says so. */
export class ModelGroup {
  readonly topics: ModelTopics
  readonly group: ConsumerGroup
  now = 0

  constructor(sizes: Readonly<Record<string, number>> = { t: 4 }) {
    this.topics = new ModelTopics(sizes)
    this.group = new ConsumerGroup(this.topics)
  }

  client(id: string, details: Partial<ConsumerDetails> = {}): ModelClient {
    return new ModelClient(this.group, id, details)
  }

  /** Sends heartbeats of each client, again and again, until the group is stable. Returns the partitions of each. */
  settle(...clients: readonly ModelClient[]): Record<string, string> {
    for (let round = 0; round < 10; round++) {
      for (const client of clients) client.heartbeat(this.now)
      if (this.group.state === 'Stable') break
    }
    return Object.fromEntries(clients.map(({ id, has }) => [id, has]))
  }

  pass(ms: number, ...alive: readonly ModelClient[]): void {
    for (const end = this.now + ms; this.now < end;) {
      this.now = Math.min(end, this.now + HEARTBEAT_MS)
      for (const client of alive) client.heartbeat(this.now)
      this.group.pass(this.now)
    }
  }
}
