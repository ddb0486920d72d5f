import type { TopicPartition } from '../shared/base/topic-partition.ts'
import { GROUPS_TOPIC } from '../shared/metadata/internal-topics.ts'
import { membersOf } from '../shared/metadata/replication.ts'
import type { GroupCoordinator } from '../storage-node/coordinators/groups/group-coordinator.ts'
import type { GroupAndOffsets } from '../storage-node/coordinators/groups/loaded-group.ts'
import type { Fetches } from './fetches.ts'
import type { Nodes } from './nodes.ts'
import type { Observer, SeenGroup } from './observer.ts'
import { storedRecords } from './stored-records.ts'
import type { StoredRecord } from './types.ts'

/** Looks into nodes that run in this thread. */
export class ThreadObserver implements Observer {
  readonly #nodes: Nodes
  readonly #fetches: Fetches

  constructor(nodes: Nodes, fetches: Fetches) {
    this.#nodes = nodes
    this.#fetches = fetches
  }

  get lastLogLines(): string {
    return this.#nodes.lastLogLines
  }

  readonly beginnings = (clientId: string, partition: TopicPartition): readonly number[] =>
    this.#fetches.beginnings(clientId, partition)

  async topicNames(): Promise<string[]> {
    return [...this.#nodes.image.topicNames]
  }

  async partitionCount(topic: string): Promise<number> {
    return this.#nodes.image.topic(topic)?.rows.length ?? 0
  }

  async records({ topic, partition }: TopicPartition, offset?: number): Promise<StoredRecord[] | 'noLeader'> {
    const log = this.#nodes.leaderOf(topic, partition)
    return log === null ? 'noLeader' : storedRecords(log, offset)
  }

  async group(id: string): Promise<SeenGroup | 'noGroup' | 'unknown'> {
    if (this.#nodes.image.topic(GROUPS_TOPIC) === undefined) return 'noGroup'
    for (const { coordinators } of this.#nodes.running) {
      const shard = await coordinators.groups.shardOf(id)
      if (typeof shard === 'string') continue
      const kept = shard.group(id)
      return kept === undefined ? 'noGroup' : seenGroup(coordinators.groups, kept)
    }
    return 'unknown'
  }

  async groups(): Promise<SeenGroup[]> {
    return (await loadedGroups(this.#nodes)).map(({ coordinator, kept }) => seenGroup(coordinator, kept))
  }

  async brokersBehind(): Promise<string[]> {
    const { newestVersion, running } = this.#nodes
    return running
      .map(({ broker }) => broker.clusterView)
      .filter(({ image }) => image.version < newestVersion)
      .map(({ brokerId }) => `broker ${brokerId} lacks new metadata`)
  }

  async unsettledPartitions(): Promise<string[]> {
    const { image, running } = this.#nodes
    const alive = running.map(({ broker }) => broker.clusterView.brokerId)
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
}

export async function loadedGroups(
  nodes: Nodes,
): Promise<{ coordinator: GroupCoordinator; kept: GroupAndOffsets }[]> {
  const all = nodes.running.map(async ({ coordinators: { groups: coordinator } }) => {
    const shards = (await coordinator.shards()) ?? []
    return shards.flatMap(shard => Array.from(shard.groups, kept => ({ coordinator, kept })))
  })
  return (await Promise.all(all)).flat()
}

function seenGroup(coordinator: GroupCoordinator, kept: GroupAndOffsets): SeenGroup {
  const { state, members } = coordinator.view(kept)
  return { id: kept.id, state, members, offsets: coordinator.offsetsOf(kept) }
}
