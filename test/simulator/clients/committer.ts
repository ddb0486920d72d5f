import { GROUPS_TOPIC } from '../../../src/shared/metadata/internal-topics.ts'
import { offsetCommit } from '../../../src/shared/protocol/kafka/apis/offset-commit.ts'
import type { OffsetInvariants } from '../invariants/groups-offsets.ts'
import type { Read, Sink } from './consumer.ts'
import { coordinatorOf, type KafkaClient } from './kafka-client.ts'
import type { Share } from './membership.ts'

export type CommitterParts = {
  readonly client: KafkaClient
  readonly group: string
  readonly topic: string
  readonly offsets: OffsetInvariants
  readonly done: (reads: readonly Read[]) => void
}

/** Handles records, and then commits that it has read them. */
export class Committer implements Sink {
  readonly #parts: CommitterParts

  constructor(parts: CommitterParts) {
    this.#parts = parts
  }

  open(): Promise<boolean> {
    return Promise.resolve(true)
  }

  async take(
    { memberId, instanceId: groupInstanceId, generation }: Share,
    reads: readonly Read[],
  ): Promise<boolean> {
    const { client, group, topic, offsets, done } = this.#parts
    done(reads)

    const commits = reads.map(read => offsets.begins(read.found, client.now))
    const answer = await client.ask(coordinatorOf(GROUPS_TOPIC, group), offsetCommit, 9, {
      groupId: group,
      generationId: generation,
      memberId,
      groupInstanceId,
      retentionTimeMs: -1,
      topics: [{ name: topic, partitions: partitionsOf(reads, commits) }],
    })

    const isCommitted = answer?.topics[0]?.partitions.every(({ errorCode }) => errorCode === 0) === true
    if (isCommitted) for (const commit of commits) offsets.answered(commit, client.now)
    return isCommitted
  }
}

/** Returns the partitions of a commit request. Each commit is known by its metadata. */
export function partitionsOf(reads: readonly Read[], commits: readonly { readonly id: number }[]) {
  return reads.map(({ partition, next }, i) => ({
    partitionIndex: partition,
    committedOffset: next,
    committedLeaderEpoch: -1,
    committedMetadata: String(commits[i]!.id),
  }))
}
