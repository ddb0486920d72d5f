import { GROUPS_TOPIC } from '../../../src/shared/metadata/internal-topics.ts'
import type { ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { offsetFetch } from '../../../src/shared/protocol/kafka/apis/offset-fetch.ts'
import type { TopicRecord } from '../../../src/storage-node/topics/topic-record.ts'
import type { Chance } from '../../harness/chance.ts'
import type { Found, OffsetInvariants } from '../invariants/groups-offsets.ts'
import { coordinatorOf, type KafkaClient } from './kafka-client.ts'
import type { Membership, Share } from './membership.ts'
import { PartitionReader } from './partition-reader.ts'

/** Records that a member has read in one partition since its last commit. `next`: the offset behind them. */
export type Read = {
  readonly partition: number
  readonly next: number
  readonly records: readonly TopicRecord[]
  /** The commit that the member found when it got the partition. */
  readonly found: Found
}

/** Handles the records that a member reads: commits their offsets, or copies them. */
export type Sink = {
  /** Called before the member reads anything. False: the sink cannot work now. */
  open(): Promise<boolean>
  /** Resolves with whether the records are handled, and that is committed. */
  take(share: Share, reads: readonly Read[]): Promise<boolean>
}

export type ConsumerParts = {
  readonly client: KafkaClient
  readonly chance: Chance
  readonly member: Membership
  readonly group: string
  readonly topic: string
  readonly sink: Sink
  readonly offsets: OffsetInvariants
  readonly thinkMs: number
}

type Position = { readonly reader: PartitionReader; readonly found: Found }

/** Reads the partitions that its group gives it, from the committed offsets on. Begins anew after any failure. */
export class Consumer {
  readonly #parts: ConsumerParts

  constructor(parts: ConsumerParts) {
    this.#parts = parts
  }

  /** Runs for as long as its process lives. */
  async run(): Promise<never> {
    const { client, chance, member, thinkMs } = this.#parts
    for (;;) {
      const share = await member.join()
      if (share !== null) await this.#consume(share)
      await client.sleep(chance.exponential(thinkMs))
    }
  }

  async #consume(share: Share): Promise<void> {
    const { client, chance, member, sink, thinkMs } = this.#parts
    let positions: readonly Position[] | null = null
    while (await member.isCurrent(share)) {
      positions ??= (await sink.open()) ? await this.#positions(share) : null
      const reads = await Promise.all((positions ?? []).map(readOn))
      const some = reads.filter(({ records }) => records.length > 0)
      // A client may stand still here. When it goes on, another member has its partitions, and it does not know.
      await client.sleep(chance.exponential(thinkMs))
      if (some.length > 0 && !(await sink.take(share, some))) positions = null
    }
  }

  /** Null: the committed offsets of the group are not known now. */
  async #positions({ memberId, generation, partitions }: Share): Promise<readonly Position[] | null> {
    const { client, group, topic, offsets } = this.#parts
    if (partitions.length === 0) return []

    const asked = client.now
    const topics = [{ name: topic, partitionIndexes: partitions }]
    const groups = [{ groupId: group, memberId, memberEpoch: generation, topics }]
    const answer = await client.askWithRetries(
      coordinatorOf(GROUPS_TOPIC, group),
      offsetFetch,
      9,
      { groupId: '', topics: null, groups, requireStable: true },
      codeOf,
    )

    if (answer === null || codeOf(answer) !== 0) return null
    return answer.groups[0]!.topics[0]!.partitions.map(({ partitionIndex, committedOffset, metadata }) => ({
      reader: new PartitionReader(
        client,
        { topic, partition: partitionIndex },
        Math.max(0, Number(committedOffset)),
      ),
      found: offsets.found({ group, partition: partitionIndex, generation, asked }, metadata ?? ''),
    }))
  }
}

/** Returns the first error code in the answer, or 0. */
function codeOf({ groups: [group] }: ResponseOf<typeof offsetFetch>): number {
  const partitions = group!.topics.flatMap(each => each.partitions)
  return group!.errorCode || (partitions.find(({ errorCode }) => errorCode !== 0)?.errorCode ?? 0)
}

async function readOn({ reader, found }: Position): Promise<Read> {
  const records = await reader.read()
  return { partition: reader.place.partition, next: reader.next, records, found }
}
