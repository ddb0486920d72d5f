import type { GroupView } from '../coordinators/groups/group-view.ts'
import type { KeptGroup } from '../coordinators/groups/kept-group.ts'
import type { TopicPartition } from '../groups/offsets.ts'
import { INTERNAL_TOPICS } from '../metadata/internal-topics.ts'
import { membersOf } from '../metadata/replication.ts'
import { listed } from './listed.ts'
import type { Nodes } from './nodes.ts'
import { storedRecords } from './stored-records.ts'
import type { StoredRecord, Within } from './types.ts'
import { until, WITHIN_MS } from './until.ts'

type Seen = KeptGroup & { readonly view: GroupView }

/** Something that a group has not done yet, with the records that it has not committed. */
type Left = { readonly what: string; readonly records?: readonly StoredRecord[] }

/** Waits for consumers, and for the cluster. */
export class Progress {
  readonly #nodes: Nodes

  constructor(nodes: Nodes) {
    this.#nodes = nodes
  }

  /** Waits until the group has committed everything that its topics hold. */
  async consumed(id: string, { withinMs = WITHIN_MS }: Within): Promise<void> {
    let left: readonly Left[] = [{ what: 'it has not come yet' }]
    await until(
      async () => {
        const group = (await this.#groups()).find(each => each.id === id)
        if (group !== undefined) left = await this.#left(group)
        return left.length === 0 || null
      },
      withinMs,
      async () => {
        const known = (await this.#groups()).map(each => each.id)
        const lines = left.map(({ what, records = [] }) => `${what}${listed(records)}`)
        // A group without records to commit may have had the wrong topics. So all topics are shown.
        const hasRecords = left.some(({ records }) => records !== undefined)
        const all = hasRecords ? [] : await this.#contents()
        return `group ${id} is not done: ${[...lines, ...all].join('\n')}\nGroups: ${known.join(', ') || 'none'}. ${this.#nodes.lastLogLines}`
      },
    )
  }

  /** Returns what each topic holds, for people. */
  async #contents(): Promise<string[]> {
    const topics = this.#nodes.image.topicNames.filter(name => !INTERNAL_TOPICS.has(name))
    return Promise.all(
      topics.map(async topic => {
        const led = this.#partitionsOf(topic).map(one => this.#nodes.leaderOf(topic, one.partition))
        const found = await Promise.all(led.map(held => (held === null ? [] : storedRecords(held))))
        return `topic ${topic} has ${found.flat().length} records${listed(found.flat())}`
      }),
    )
  }

  #partitionsOf(topic: string): TopicPartition[] {
    return Array.from(this.#nodes.image.topic(topic)?.rows ?? [], (_, partition) => ({ topic, partition }))
  }

  async #groups(): Promise<Seen[]> {
    const all = this.#nodes.running.map(async ({ coordinators }) => {
      const shards = (await coordinators.groups.shards()) ?? []
      const groups = shards.flatMap(shard => [...shard.groups])
      return groups.map(kept => ({ ...kept, view: coordinators.groups.view(kept) }))
    })
    return (await Promise.all(all)).flat()
  }

  /** Makes everything older by `ms`, except the members that are connected. */
  async advance(ms: number, isConnected: (memberId: string) => boolean): Promise<void> {
    const groups = await this.#groups()
    const { ages } = this.#nodes
    await ages.advance(ms, () => {
      // The group takes this call as a sign of life of the member. The call changes nothing else.
      for (const { group, view } of groups)
        for (const { id: memberId, instanceId, generation } of view.members)
          if (isConnected(memberId)) group.commitFault({ memberId, instanceId, generation }, ages.monotonic())
    })
    // Brokers do this when they write a checkpoint.
    for (const { broker } of this.#nodes.running)
      for (const held of broker.replicas) held.producers.expire(ages.epoch())
  }

  /** Returns what the group has not committed, partition by partition. */
  async #left({ view, committed }: Seen): Promise<Left[]> {
    const { image } = this.#nodes
    const wanted = new Set(view.members.flatMap(member => member.topics))
    const topics = [...wanted.union(new Set(committed.offsets.topics))]
    if (topics.length === 0) {
      const hasLeft = view.members.length === 0
      return [{ what: hasLeft ? 'its members have left, and committed nothing' : 'it has no topics yet' }]
    }

    const absent = [...wanted].filter(topic => image.topic(topic) === undefined)
    const left = topics
      .flatMap(topic => this.#partitionsOf(topic))
      .map(async one => {
        const held = this.#nodes.leaderOf(one.topic, one.partition)
        const name = `${one.topic}-${one.partition}`
        if (held === null) return { what: `${name} has no leader` }
        // Ends of transactions may lie behind the last record. Nobody commits them.
        const records = await storedRecords(held, committed.offsets.get(one)?.offset)
        return records.length === 0 ? [] : { what: `${records.length} records of ${name}`, records }
      })

    return [
      ...absent.map(topic => ({ what: `there is no topic ${topic}` })),
      ...(await Promise.all(left)).flat(),
    ]
  }

  /** Waits until partitions have leaders, replicas on running brokers are in sync, and groups have shared out their partitions. */
  async settled({ withinMs = WITHIN_MS }: Within): Promise<void> {
    let left: string[] = []
    await until(
      async () => {
        left = [...this.#unsettledPartitions(), ...(await this.#unsettledGroups())]
        return left.length === 0 || null
      },
      withinMs,
      () => `not settled: ${left.slice(0, 10).join('; ')}. ${this.#nodes.lastLogLines}`,
    )
  }

  #unsettledPartitions(): string[] {
    const { image, running } = this.#nodes
    const alive = running.map(({ broker }) => broker.place.brokerId)
    return image.topicNames.flatMap(name =>
      image.partitionsOf(image.topic(name)!).flatMap(({ id, leader, replicas, isr }) => {
        const inSync = membersOf(replicas, isr)
        const isSettled =
          leader !== null &&
          this.#nodes.leaderOf(name, id) !== null &&
          replicas.every(brokerId => !alive.includes(brokerId) || inSync.includes(brokerId))
        return isSettled ? [] : [`${name}-${id} is led by ${leader}, in sync are ${inSync.join(', ')}`]
      }),
    )
  }

  async #unsettledGroups(): Promise<string[]> {
    const moving = (await this.#groups()).filter(({ group }) => !['Empty', 'Stable'].includes(group.state))
    return moving.map(({ id, group }) => `group ${id} is ${group.state}`)
  }
}
