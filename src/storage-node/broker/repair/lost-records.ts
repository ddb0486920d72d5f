import { DmqError } from 'dmq-wire/base/errors'
import { markerBatch } from '../../../shared/protocol/kafka/end-marker.ts'
import { stamp } from '../../../shared/protocol/kafka/record-batch.ts'
import { rewrittenBatch } from '../../../shared/protocol/kafka/rewritten-batch.ts'
import type { LostRanges } from '../../../shared/protocol/rest/log-schemas.ts'
import type { Gap } from '../../records/gaps.ts'
import type { LogRewrites } from '../../records/log-rewrites.ts'
import type { Aborted } from '../../records/producers/transactions.ts'
import { DamagedRange } from '../../records/segments/segment-file.ts'
import { UnavailableRecords, UnreadableRecords } from '../../records/unreadable-records.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { RecordEvents } from '../events.ts'
import { type HostedPartition, hostedOf } from '../hosted-partition.ts'
import type { LocalPartition } from '../local-partition.ts'
import { awayText } from './away-text.ts'
import { NotAtPeer, type PeerRecords } from './peer-records.ts'
import { damagedRanges, isAlike, rangesToRepair, repairedBatches } from './repaired-batches.ts'

/** One batch covers at most this many offsets. */
const COVERED_MAX = 2 ** 31 - 1

export type LostRecordsParts = {
  readonly clusterView: ClusterView
  readonly rewrites: LogRewrites
  readonly peerRecords: PeerRecords
  readonly events: Pick<RecordEvents, 'givenUp'>
}

/**
 * Damaged records that no other replica can give. Consumers and new replicas wait at them until an operator gives them up. Then empty batches cover
 * their offsets, as after a compaction. Nothing is given up by itself: the disk may give the records back later.
 */
export class LostRecords {
  readonly #parts: LostRecordsParts

  constructor(parts: LostRecordsParts) {
    this.#parts = parts
  }

  /** Returns the lost offsets in the segments that are known to be damaged. Throws RECORDS_UNREADABLE if that cannot be told now. */
  async find(partition: LocalPartition): Promise<Gap[]> {
    const hosted = hostedOf(partition)
    return [...(await inBucket(hosted.tier?.findLost())), ...(await this.#findLocal(hosted))]
  }

  /** Left out: the partition is not tiered. */
  tierOf(partition: LocalPartition): Pick<LostRanges, 'tier'> {
    const { tier } = hostedOf(partition)
    return tier?.isOn ? { tier: { whyNotLeading: tier.whyNotLeading } } : {}
  }

  async #findLocal(hosted: HostedPartition): Promise<Gap[]> {
    if (!hosted.hasLog) return []

    const lost: Gap[] = []
    try {
      if (!this.#parts.rewrites.closeGaps(hosted.log))
        throw new UnavailableRecords('the log is being written. Try again')
      if (await this.#canBeCopiedWhole(hosted)) return []
      for (const range of hosted.log.damage.ranges) await drain(this.#salvaged(hosted, range, lost))
    } catch (error) {
      throw error instanceof UnreadableRecords ? undecided(error) : error
    }
    return lost
  }

  /** Gives up the records that {@link find} returns, and returns their offsets. Throws RECORDS_UNREADABLE. */
  async giveUp(partition: LocalPartition): Promise<Gap[]> {
    const hosted = hostedOf(partition)
    const { rewrites, events } = this.#parts
    const all = await inBucket(hosted.tier?.giveUp())
    for (const gap of all) events.givenUp({ topicId: hosted.topicId, partition: hosted.id, ...gap })
    if ((await this.#findLocal(hosted)).length === 0) return all

    for (const range of damagedRanges(hosted)) {
      const lost: Gap[] = []
      const batches = this.#salvaged(hosted, range, lost)
      if (!(await rewrites.repair(hosted.log, range, batches, { isSame: true }))) throw notRewritten()
      for (const gap of lost) events.givenUp({ topicId: hosted.topicId, partition: hosted.id, ...gap })
      all.push(...lost)
    }
    return all
  }

  /** True if the topic is compacted, and another replica has all that a repair needs. */
  async #canBeCopiedWhole(hosted: HostedPartition): Promise<boolean> {
    const { clusterView, peerRecords } = this.#parts
    const [range] = rangesToRepair(clusterView.image, hosted)
    if (range === undefined || isAlike(clusterView.image, hosted)) return false
    return 'found' in (await this.#fromAnyPeer(hosted, id => drain(peerRecords.all(id, hosted, range))))
  }

  /** Reads a range, with empty batches in the place of lost records. Adds their offsets to `lost`. */
  #salvaged(hosted: HostedPartition, range: Gap, lost: Gap[]): AsyncIterable<Buffer> {
    const { log } = hosted
    return repairedBatches(hosted, range, async (lacking, damage) => {
      // The system has refused the file, so its records may be sound.
      if (!(damage instanceof DamagedRange)) throw damage
      const copies = await this.#fromAnyPeer(hosted, id => this.#parts.peerRecords.same(id, hosted, lacking))
      if ('found' in copies) return copies.found

      const { from } = lacking
      const leaderEpoch = log.epochAt(from) ?? -1
      const epochEnd = log.endOfEpoch(leaderEpoch)?.end ?? log.end
      const to = Math.min(lacking.to, copies.lackedTo, epochEnd, from + COVERED_MAX)
      if (to <= from) throw new UnavailableRecords('the log was cut meanwhile')

      lost.push({ from, to })
      // If the index of aborted transactions is lost too, only these records could give it back.
      const aborted = await hosted
        .abortedBetween(from, to)
        .catch(error => (error instanceof DamagedRange ? [] : Promise.reject(error)))
      return standIns({ from, to }, leaderEpoch, aborted)
    })
  }

  /** Asks one replica after the other. If all lack the records, `lackedTo` is the offset from which on one of them may have records again. */
  async #fromAnyPeer<T>(
    hosted: HostedPartition,
    ask: (brokerId: number) => Promise<T>,
  ): Promise<{ found: T } | { lackedTo: number }> {
    const { brokerId, image } = this.#parts.clusterView
    let lackedTo = Number.POSITIVE_INFINITY
    for (const other of hosted.replica.partition.replicas) {
      if (other === brokerId || image.broker(other) === undefined) continue
      if (!image.isActive(other)) throw new UnavailableRecords(awayText(other))

      try {
        return { found: await ask(other) }
      } catch (error) {
        if (!(error instanceof NotAtPeer)) throw error
        lackedTo = Math.min(lackedTo, error.to)
      }
    }
    return { lackedTo }
  }
}

/**
 * Makes the batches that take the place of lost records. They are empty, except for the markers of transactions that
 * are known as aborted. Without its marker, a consumer would leave out the producer's later transactions as well.
 */
async function standIns(
  { from, to }: Gap,
  leaderEpoch: number,
  aborted: readonly Aborted[],
): Promise<Buffer[]> {
  const empty = (base: number, end: number): Promise<Buffer> =>
    rewrittenBatch({ base, last: end - 1, leaderEpoch, latest: -1, codec: 0, mayHideMarker: true }, [])

  const batches: Buffer[] = []
  let next = from
  for (const { producerId, epoch: producerEpoch, marker } of aborted.filter(one => one.marker < to)) {
    if (marker > next) batches.push(await empty(next, marker))
    const batch = markerBatch({ producerId, producerEpoch, coordinatorEpoch: 0, isCommitted: false }, -1)
    stamp(batch, marker, leaderEpoch)
    batches.push(batch)
    next = marker + 1
  }
  return next < to ? [...batches, await empty(next, to)] : batches
}

async function drain(batches: AsyncIterable<Buffer>): Promise<void> {
  for await (const _ of batches);
}

function undecided({ message }: UnreadableRecords): DmqError {
  return new DmqError(
    'RECORDS_UNREADABLE',
    `it is not known whether the damaged records are lost: ${message}`,
  )
}

function notRewritten(): DmqError {
  return new DmqError(
    'RECORDS_UNREADABLE',
    'a damaged segment could not be written again: the disk has no room for it, or a compaction or a repair is under way. Try again',
  )
}

async function inBucket(lost: Promise<Gap[]> | undefined): Promise<Gap[]> {
  return (
    (await lost?.catch(error =>
      Promise.reject(error instanceof UnreadableRecords ? undecided(error) : error),
    )) ?? []
  )
}
