import type { TopicPartition } from '../shared/base/topic-partition.ts'
import { INTERNAL_TOPICS } from '../shared/metadata/internal-topics.ts'
import { readerKey } from './fetches.ts'
import { listed } from './listed.ts'
import type { Observer, SeenGroup, SeenMember } from './observer.ts'
import type { CommittedOffset, StoredRecord, Within } from './types.ts'
import { until, WITHIN_MS } from './until.ts'

const LATE_JOIN =
  'A consumer that joins after records were written begins behind them, unless it reads from the beginning (fromBeginning, auto.offset.reset=earliest). Or await cluster.assigned(group) before you write'

/** Something that a group has not done yet, with the records that it has not committed. */
type Left = {
  readonly what: string
  readonly records?: readonly StoredRecord[]
  readonly isSkipped?: boolean
}

/** Waits for records, for consumers, and for the cluster. */
export class Progress {
  readonly #observer: Observer

  constructor(observer: Observer) {
    this.#observer = observer
  }

  /** Waits until the group has committed everything that its topics hold. */
  async consumed(id: string, { withinMs = WITHIN_MS }: Within): Promise<void> {
    const observer = this.#observer
    let left: readonly Left[] = [{ what: 'it has not come yet' }]
    await until(
      async () => {
        const group = await observer.group(id)
        if (typeof group !== 'string') left = await this.#left(group)
        return left.length === 0 || null
      },
      withinMs,
      async () => {
        const groups = await observer.groups()
        const known = groups.map(each => each.id)
        // It tells a consumer that is stuck from a rebalance that does not end.
        const state = groups.flatMap(each =>
          each.id === id ? `${id} is ${each.state}, with ${each.members.length} members. ` : [],
        )
        const lines = left.map(({ what, records = [] }) => `${what}${listed(records)}`)
        // A group without records to commit may have had the wrong topics. So all topics are shown.
        const hasRecords = left.some(({ records }) => records !== undefined)
        const all = hasRecords ? [] : await this.#contents()
        const verdict =
          observer.beginnings === undefined ? 'It has committed nothing' : 'It joined too late for them'
        const cause = left.some(({ isSkipped }) => isSkipped) ? [`${verdict}. ${LATE_JOIN}`] : []
        return `group ${id} is not done: ${[...lines, ...cause, ...all].join('\n')}\nGroups: ${known.join(', ') || 'none'}. ${state}${observer.lastLogLines}`
      },
    )
  }

  /** Returns what the group has not committed, partition by partition. */
  async #left(group: SeenGroup): Promise<Left[]> {
    const { members, offsets } = group
    const wanted = new Set(members.flatMap(member => member.topics))
    const topics = [...wanted.union(new Set(offsets.map(({ topic }) => topic)))]
    if (topics.length === 0)
      return [
        {
          what:
            members.length === 0 ? 'its members have left, and committed nothing' : 'it has no topics yet',
        },
      ]

    const left = topics.map(async topic => {
      const partitions = await this.#partitionsOf(topic)
      if (partitions.length === 0 && wanted.has(topic)) return [{ what: `there is no topic ${topic}` }]
      return (await Promise.all(partitions.map(one => this.#leftIn(group, one)))).flat()
    })
    return (await Promise.all(left)).flat()
  }

  async #leftIn({ members, offsets }: SeenGroup, one: TopicPartition): Promise<Left[]> {
    const name = `${one.topic}-${one.partition}`
    const committed = offsets.find(
      ({ topic, partition }) => topic === one.topic && partition === one.partition,
    )
    // Ends of transactions may lie behind the last record. Nobody commits them.
    const records = await this.#observer.records(one, committed?.offset)
    if (records === 'noLeader') return [{ what: `${name} has no leader` }]
    if (records.length === 0) return []
    const { beginnings } = this.#observer
    const beganBehind =
      beginnings === undefined
        ? offsets.length === 0
        : members.some(({ clientId }) =>
            beginnings(clientId, one).some(offset => offset > records[0]!.offset),
          )
    return [
      {
        what: `${records.length} records of ${name}`,
        records,
        isSkipped: beganBehind && committed === undefined,
      },
    ]
  }

  /** Waits until the group has assigned its partitions, and each of them is being fetched, where that can be seen. */
  async assigned(
    id: string,
    { members = 1, withinMs = WITHIN_MS }: Within & { readonly members?: number },
  ): Promise<void> {
    let why: string | null = null
    await until(
      async () => {
        const group = await this.#observer.group(id)
        why =
          typeof group === 'string'
            ? 'it has not come yet'
            : (whyUnassigned(group, members) ?? (await this.#whyUnread(group)))
        return why === null || null
      },
      withinMs,
      () => `group ${id} does not read all its partitions: ${why}. ${this.#observer.lastLogLines}`,
    )
  }

  /** A fetch names no group. So a client id must have as many connections that fetch a partition as it has members that own it. */
  async #whyUnread({ members }: SeenGroup): Promise<string | null> {
    const { beginnings } = this.#observer
    if (beginnings === undefined) return null
    const keysOf = (member: SeenMember): string[] =>
      partitionsOf(member).map(one => readerKey(member.clientId, one))
    const all = (await this.#observer.groups()).flatMap(group => group.members.flatMap(keysOf))
    const owners = Map.groupBy(all, key => key)
    for (const member of members)
      for (const one of partitionsOf(member))
        if (
          beginnings(member.clientId, one).length < (owners.get(readerKey(member.clientId, one))?.length ?? 1)
        )
          return `${member.clientId} has ${one.topic}-${one.partition}, and has not fetched it yet`
    return null
  }

  committed(id: string): Promise<CommittedOffset[]> {
    return until(
      async () => {
        const group = await this.#observer.group(id)
        return group === 'unknown' ? null : group === 'noGroup' ? [] : inOrder(group.offsets)
      },
      WITHIN_MS,
      () => `no broker coordinates group ${id}. ${this.#observer.lastLogLines}`,
    )
  }

  /**
   * Waits until running brokers have the newest metadata, partitions have leaders, replicas on running brokers are in sync, and groups
   * have assigned their partitions.
   */
  async settled({ withinMs = WITHIN_MS }: Within): Promise<void> {
    let left: string[] = []
    await until(
      async () => {
        const moving = (await this.#observer.groups()).filter(
          ({ state }) => !['Empty', 'Stable'].includes(state),
        )
        left = [
          ...(await this.#observer.brokersBehind()),
          ...(await this.#observer.unsettledPartitions()),
          ...moving.map(({ id, state }) => `group ${id} is ${state}`),
        ]
        return left.length === 0 || null
      },
      withinMs,
      () => `not settled: ${left.slice(0, 10).join('; ')}. ${this.#observer.lastLogLines}`,
    )
  }

  /** Returns what each topic holds, for people. */
  async #contents(): Promise<string[]> {
    const topics = (await this.#observer.topicNames()).filter(name => !INTERNAL_TOPICS.has(name))
    return Promise.all(
      topics.map(async topic => {
        const each = await Promise.all(
          (await this.#partitionsOf(topic)).map(one => this.#observer.records(one)),
        )
        const found = each.flatMap(records => (records === 'noLeader' ? [] : records))
        return `topic ${topic} has ${found.length} records${listed(found)}`
      }),
    )
  }

  async #partitionsOf(topic: string): Promise<TopicPartition[]> {
    return Array.from({ length: await this.#observer.partitionCount(topic) }, (_, partition) => ({
      topic,
      partition,
    }))
  }
}

function partitionsOf({ assignment }: SeenMember): TopicPartition[] {
  return assignment.flatMap(({ topic, partitions }) => partitions.map(partition => ({ topic, partition })))
}

/** Says why a group has not assigned its partitions to this number of members. Null: it has. */
function whyUnassigned({ state, members }: SeenGroup, wanted: number): string | null {
  if (members.length < wanted) return `it has ${members.length} members of ${wanted}`
  if (state !== 'Stable') return `it is ${state}`
  return members.flatMap(partitionsOf).length === 0
    ? 'its members have no partitions: do their topics exist?'
    : null
}

function inOrder(offsets: readonly CommittedOffset[]): CommittedOffset[] {
  return offsets
    .map(({ topic, partition, offset }) => ({ topic, partition, offset }))
    .sort((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
}
