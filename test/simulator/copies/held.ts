import { nameOf } from '../../../src/clients/copy/ends.ts'
import { DirectoryStore } from '../../../src/clients/copy/folder/directory-store.ts'
import { FolderSource } from '../../../src/clients/copy/folder/folder-source.ts'
import type { TopicPartition } from '../../../src/shared/base/topic-partition.ts'
import { GROUPS_TOPIC } from '../../../src/shared/metadata/internal-topics.ts'
import { offsetFetch } from '../../../src/shared/protocol/kafka/apis/offset-fetch.ts'
import { lastOffsetOf } from '../../../src/shared/protocol/kafka/record-batch.ts'
import { asyncDisk } from '../../harness/disks/async-memory-disk.ts'
import type { MemoryDisk } from '../../harness/disks/memory-disk.ts'
import { DELETED, type StoredRecord, storedIn } from '../brokers/stored-log.ts'
import { coordinatorOf, type KafkaClient } from '../clients/kafka-client.ts'
import { violated } from '../invariants/violation.ts'
import { FOLDER } from './command.ts'
import type { Truth } from './truth.ts'

/** What a target holds, read past the command that has written it. Places have the names of the source. */
export interface Held {
  records(place: TopicPartition): Promise<readonly StoredRecord[]>
  /** Null: the group has none there. Undefined: no answer. */
  offset(groupId: string, place: TopicPartition): Promise<number | null | undefined>
}

/** Reads a backup as a loss of power at this moment would leave it. */
export async function heldInFolder(disk: MemoryDisk): Promise<Held> {
  const store = new DirectoryStore(asyncDisk(disk.outage(() => 0)), FOLDER, { epoch: () => 0 })
  const backup = await FolderSource.open(store)
  const { faults } = await backup.verify(() => {})
  if (faults.length > 0) violated('C1', `--verify fails after a run that has succeeded: ${faults}`)
  return {
    async records(place) {
      const [topic] = (await backup.topics(name => name === place.topic, [])).topics
      const { start, end } = topic?.partitions[place.partition] ?? { start: 0, end: 0 }
      const records = new Array<StoredRecord>(start).fill(DELETED)
      while (records.length < end) {
        const [read] = await backup.read([{ ...place, offset: records.length, epoch: -1, origin: '' }], 1)
        if (read?.kind !== 'batches' || lastOffsetOf(read.batches[0]!) < records.length)
          violated('C1', `${nameOf(place)} cannot be restored from ${records.length} on`)
        records.push(...read.batches.flatMap(storedIn))
      }
      return records
    },
    async offset(groupId, place) {
      const group = (await backup.groups()).find(one => one.groupId === groupId)
      return group?.offsets.find(one => nameOf(one) === nameOf(place))?.offset ?? null
    },
  }
}

export function heldInCluster(truth: Truth, client: KafkaClient, renamed: Map<string, string>): Held {
  return {
    records: async ({ topic, partition }) =>
      truth.committed({ topic: renamed.get(topic)!, partition }).map(({ record }) => record),
    async offset(groupId, { topic, partition }) {
      const request = { groupId, topics: null, groups: [], requireStable: false }
      const answer = await client.ask(coordinatorOf(GROUPS_TOPIC, groupId), offsetFetch, 7, request)
      if (answer?.errorCode !== 0) return undefined
      const partitions = answer.topics.find(({ name }) => name === renamed.get(topic))?.partitions
      const found = partitions?.find(({ partitionIndex }) => partitionIndex === partition)
      return found === undefined ? null : Number(found.committedOffset)
    },
  }
}
