import type { TopicPartition } from '../shared/base/topic-partition.ts'
import { GROUPS_TOPIC, INTERNAL_TOPICS } from '../shared/metadata/internal-topics.ts'
import { membersOf } from '../shared/metadata/replication.ts'
import type { GroupView } from '../storage-node/coordinators/groups/group-view.ts'
import type { KeptGroup } from '../storage-node/coordinators/groups/kept-group.ts'
import type { Fetches } from './fetches.ts'
import { readerKey } from './fetches.ts'
import { inOrder, LATE_JOIN, partitionsOf, whyUnassigned } from './group-progress.ts'
import { listed } from './listed.ts'
import type { Nodes } from './nodes.ts'
import { storedRecords } from './stored-records.ts'
import type { AdvanceOptions, CommittedOffset, StoredRecord, Within } from './types.ts'
import { until, WITHIN_MS } from './until.ts'

type Seen = KeptGroup & { readonly view: GroupView }

/** Something that a group has not done yet, with the records that it has not committed. */
type Left = {
  readonly what: string
  readonly records?: readonly StoredRecord[]
  readonly isSkipped?: boolean
}

/** Waits for consumers, and for the cluster. */
export class Progress {
  readonly #nodes: Nodes
  readonly #fetches: Fetches

  constructor(nodes: Nodes, fetches: Fetches) {
    this.#fetches = fetches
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
        const cause = left.some(({ isSkipped }) => isSkipped)
          ? [`It joined too late for them. ${LATE_JOIN}`]
          : []
        return `group ${id} is not done: ${[...lines, ...cause, ...all].join('\n')}\nGroups: ${known.join(', ') || 'none'}. ${this.#nodes.lastLogLines}`
      },
    )
  }

  /** Waits until the group has shared out its partitions, and each of them is being fetched. */
  async assigned(
    id: string,
    { members = 1, withinMs = WITHIN_MS }: Within & { readonly members?: number },
  ): Promise<void> {
    let why: string | null = null
    await until(
      async () => {
        const groups = await this.#groups()
        const view = groups.find(each => each.id === id)?.view
        why = whyUnassigned(view, members) ?? this.#whyUnread(view!, groups)
        return why === null || null
      },
      withinMs,
      () => `group ${id} does not read all its partitions: ${why}. ${this.#nodes.lastLogLines}`,
    )
  }

  /** A fetch names no group. So a client id must have as many connections that fetch a partition as it has members that own it. */
  #whyUnread({ members }: GroupView, groups: readonly Seen[]): string | null {
    const keysOf = (member: GroupView['members'][number]): string[] =>
      partitionsOf(member).map(place => readerKey(member.clientId, place))
    const owners = Map.groupBy(
      groups.flatMap(({ view }) => view.members.flatMap(keysOf)),
      key => key,
    )
    for (const member of members)
      for (const place of partitionsOf(member))
        if (
          this.#fetches.beginnings(member.clientId, place).length <
          owners.get(readerKey(member.clientId, place))!.length
        )
          return `${member.clientId} has ${place.topic}-${place.partition}, and has not fetched it yet`
    return null
  }

  async committed(id: string): Promise<CommittedOffset[]> {
    // While a coordinator loads its groups, none would seem to have committed anything.
    return until(
      async () => {
        if (this.#nodes.image.topic(GROUPS_TOPIC) === undefined) return []
        for (const { coordinators } of this.#nodes.running) {
          const shard = await coordinators.groups.shardOf(id)
          if (typeof shard === 'string') continue
          const kept = shard.group(id)
          return kept === undefined ? [] : inOrder(coordinators.groups.offsetsOf(kept))
        }
        return null
      },
      WITHIN_MS,
      () => `no broker coordinates group ${id}. ${this.#nodes.lastLogLines}`,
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

  /** Makes everything older by `ms`, except the members that are connected, and the locks of running jobs. */
  async advance(
    ms: number,
    { endLocks = false }: AdvanceOptions,
    isConnected: (memberId: string) => boolean,
  ): Promise<void> {
    const groups = await this.#groups()
    const { ages } = this.#nodes
    await ages.advance(ms, () => {
      if (!endLocks) this.#nodes.atBrokers(({ kafka }) => kafka.delivery.extendLocks(ms))
      for (const { coordinators } of this.#nodes.running)
        for (const group of coordinators.groups.loaded.flatMap(({ shares }) => [...shares.groups]))
          for (const id of group.members.keys()) if (isConnected(id)) group.extendSession(id, ms)
      // The group takes this call as a sign of life of the member. The call changes nothing else.
      for (const { group, view } of groups)
        for (const { id: memberId, instanceId, generation } of view.members)
          if (isConnected(memberId)) group.commitFault({ memberId, instanceId, generation }, ages.monotonic())
    })
    // Brokers do this every few seconds.
    for (const { broker } of this.#nodes.running) broker.expireProducers()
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
        if (records.length === 0) return []
        const beginnings = view.members.flatMap(({ clientId }) => this.#fetches.beginnings(clientId, one))
        const isSkipped =
          beginnings.some(offset => offset > records[0]!.offset) && committed.offsets.get(one) === undefined
        return { what: `${records.length} records of ${name}`, records, isSkipped }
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
