import { fetch, fetched, plainFetch } from '../../protocol/kafka/apis/fetch.ts'
import { decompressed } from '../../protocol/kafka/compression.ts'
import { KAFKA_ERRORS } from '../../protocol/kafka/error-codes.ts'
import {
  BATCH_LENGTH_END,
  baseOffsetOf,
  batchBytes,
  isSound,
  lastOffsetOf,
  leaderEpochOf,
} from '../../protocol/kafka/record-batch.ts'
import { recordsIn } from '../../protocol/kafka/records.ts'
import { coveredBy, rewrittenBatch } from '../../protocol/kafka/rewritten-batch.ts'
import type { Gap } from '../../records/gaps.ts'
import { DamagedRecords } from '../../records/segment-file.ts'
import type { HeldPartition } from '../held-partition.ts'
import { PeerRequest } from '../peer-request.ts'
import type { Peers } from '../peers.ts'

const BYTES_AT_ONCE = 1024 * 1024

/**
 * Reads records from any replica, whether it leads or not. If the request names their leader epoch, it gets uncommitted ones, too: the asker can tell by
 * the epoch whether they are the same as its own. Earlier releases give committed ones only.
 */
const READ = new PeerRequest('committed', fetch, 17)

type Wanted = {
  readonly partition: number
  readonly fetchOffset: number
  readonly currentLeaderEpoch: number
}

/** Thrown when another replica has answered that it cannot give the records. */
export class NotAtPeer extends DamagedRecords {
  constructor(brokerId: number) {
    super(`broker ${brokerId} does not have these records, or not yet as committed`)
  }
}

/** Reads records from the replicas on other storage nodes, and gives them the records of this one. All methods throw {@link DamagedRecords}. */
export class PeerRecords {
  readonly #peers: Peers

  /** `held` returns the replica of a partition; undefined: there is none here. */
  constructor(peers: Peers, held: (topicId: string, partition: number) => HeldPartition | undefined) {
    this.#peers = peers
    READ.serve(peers, async request => {
      const { topicId, partitions } = request.topics[0]!
      const wanted = partitions[0]!
      const records = await recordsFor(held(topicId, wanted.partition), wanted)

      const partition = { ...fetched, partitionIndex: wanted.partition, records }
      const topics = [{ name: '', topicId, partitions: [partition] }]
      return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.NONE, sessionId: 0, topics }
    })
  }

  /** Reads batches of another replica that are the same as those here were: at least one. */
  async same(brokerId: number, held: HeldPartition, from: number): Promise<Buffer[]> {
    const epoch = held.log.epochAt(from) ?? -1
    const batches = await this.#read(brokerId, held, from, epoch)

    const same = batches.filter(batch => epoch < 0 || leaderEpochOf(batch) === epoch)
    if (same[0] !== batches[0]) throw new NotAtPeer(brokerId)
    return same
  }

  /** Reads everything that another replica still has of the range, in its own batches. */
  async *all(brokerId: number, held: HeldPartition, { from, to }: Gap): AsyncGenerator<Buffer> {
    for (let offset = Math.max(from, held.start); offset < to; )
      for (const batch of await this.#read(brokerId, held, offset)) {
        if (offset >= to) return
        offset = lastOffsetOf(batch) + 1
        yield offset <= to
          ? batch
          : await endingAt(to, batch).catch(() => Promise.reject(new NotAtPeer(brokerId)))
      }
  }

  /** Reads sound batches that follow each other, from this offset on: at least one. */
  async #read(
    brokerId: number,
    { topicId, id, start }: HeldPartition,
    offset: number,
    currentLeaderEpoch = -1,
  ): Promise<Buffer[]> {
    const wanted = { currentLeaderEpoch, lastFetchedEpoch: -1, logStartOffset: -1 }
    const partition = { ...wanted, partition: id, fetchOffset: offset, partitionMaxBytes: BYTES_AT_ONCE }
    const answer = await READ.ask(this.#peers, brokerId, {
      ...plainFetch,
      ...{ maxWaitMs: 0, minBytes: 0, maxBytes: BYTES_AT_ONCE },
      topics: [{ name: '', topicId, partitions: [partition] }],
    })
    if (answer === null) throw new DamagedRecords(`broker ${brokerId} does not answer`)

    const batches = unbroken(Buffer.concat(answer.topics[0]?.partitions[0]?.records ?? []))
    const base = batches[0] === undefined ? Number.POSITIVE_INFINITY : baseOffsetOf(batches[0])
    // The log may begin inside a batch.
    if (base === offset || (base < offset && offset === start)) return batches
    throw new NotAtPeer(brokerId)
  }
}

/** Reads records for another node. Empty: they are not here, or may not be given. */
async function recordsFor(
  held: HeldPartition | undefined,
  { fetchOffset, currentLeaderEpoch }: Wanted,
): Promise<Buffer[]> {
  if (held === undefined) return []
  const end = currentLeaderEpoch < 0 ? held.highWatermark : held.durableEnd
  if (fetchOffset >= end) return []

  try {
    const batches = await held.log.read(fetchOffset, BYTES_AT_ONCE)
    return batches.filter(batch => lastOffsetOf(batch) < end)
  } catch (error) {
    if (!(error instanceof DamagedRecords)) throw error
    return []
  }
}

/** Returns the batches before the first one that is damaged, or that comes after a gap. */
function unbroken(records: Buffer): Buffer[] {
  const batches: Buffer[] = []
  for (let at = 0; at + BATCH_LENGTH_END <= records.length; ) {
    const batch = records.subarray(at, at + batchBytes(records, at))
    const before = batches.at(-1)
    if (!isSound(batch) || (before !== undefined && baseOffsetOf(batch) !== lastOffsetOf(before) + 1)) break
    batches.push(batch)
    at += batch.length
  }
  return batches
}

/** Returns the part of a batch before this offset: compaction has joined records on both sides of it. */
async function endingAt(end: number, batch: Buffer): Promise<Buffer> {
  const records = recordsIn(await decompressed(batch))
  return rewrittenBatch(
    { ...coveredBy(batch), last: end - 1 },
    records.filter(({ offset }) => offset < end),
  )
}
