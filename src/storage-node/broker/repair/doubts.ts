import type { Clock, Timer } from '../../../shared/io/clock.ts'
import { headerOf, isControl, isTransactional } from '../../../shared/protocol/kafka/record-batch.ts'
import { thinnedBatch } from '../../../shared/protocol/kafka/rewritten-batch.ts'
import type { LogRewrites } from '../../records/log-rewrites.ts'
import type { TransactionInDoubt } from '../../records/producers/transactions.ts'
import { UnavailableRecords, UnreadableRecords } from '../../records/unreadable-records.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { RecordEvents } from '../events.ts'
import { type HostedPartition, hostedOf } from '../hosted-partition.ts'
import type { LocalPartition } from '../local-partition.ts'
import type { PeerRecords } from './peer-records.ts'
import { recordsOf } from './peer-records.ts'
import { ownBatches } from './repaired-batches.ts'

const LOOK_MS = 2_000

export type DoubtsParts = {
  readonly clusterView: ClusterView
  readonly clock: Clock
  readonly rewrites: LogRewrites
  readonly peerRecords: PeerRecords
  readonly events: Pick<RecordEvents, 'resolved'>
  readonly hosted: () => Iterable<HostedPartition>
  /** True if the disk has space to rewrite segments. */
  readonly hasSpace: () => boolean
}

/** Resolves with the batch that replaces one of a transaction in doubt. Throws {@link UnreadableRecords} if it cannot tell. */
type Judge = (batch: Buffer) => Promise<Buffer>

/**
 * Resolves transactions whose markers may be lost ({@link TransactionInDoubt}). Their batches are rewritten as ones
 * that need no marker: with their records if these count, and empty otherwise. The other replicas are asked by
 * themselves. If none of them knows, the outcome must be given.
 */
export class Doubts {
  readonly #parts: DoubtsParts
  #timer: Timer
  #isStopped = false

  constructor(parts: DoubtsParts) {
    this.#parts = parts
    this.#timer = this.#runDueWorkLater()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }

  #runDueWorkLater(): Timer {
    return this.#parts.clock.timer(LOOK_MS, async () => {
      await this.runDueWork()
      if (!this.#isStopped) this.#timer = this.#runDueWorkLater()
    })
  }

  /** Asks the other replicas about each doubt. */
  async runDueWork(): Promise<void> {
    for (const hosted of [...this.#parts.hosted()])
      for (const doubt of hosted.transactionsInDoubt)
        if (!this.#isStopped) await this.#resolve(hosted, doubt, batch => this.#asOthersShow(hosted, batch))
  }

  /** Gives the transaction in doubt that begins at `first` its outcome. Resolves with false if its segments cannot be rewritten now. */
  decide(partition: LocalPartition, first: number, isCommitted: boolean): Promise<boolean> {
    const hosted = hostedOf(partition)
    const doubt = hosted.transactionsInDoubt.find(one => one.first === first)
    if (doubt === undefined) return Promise.resolve(false)
    return this.#resolve(hosted, doubt, async batch =>
      thinnedBatch(batch, isCommitted ? await recordsOf(batch) : []),
    )
  }

  async #resolve(hosted: HostedPartition, doubt: TransactionInDoubt, judge: Judge): Promise<boolean> {
    const { rewrites, events, hasSpace } = this.#parts
    const { log } = hosted
    // The repair of a gap may bring the marker back.
    if (log.gaps.has(doubt.hole) || doubt.hole > hosted.highWatermark || !hasSpace()) return false
    if (!(await canJudge(hosted, doubt, judge)) || !rewrites.closeSegmentsUpTo(log, doubt.hole)) return false

    const touched = log.closedRanges.filter(({ from, to }) => to > doubt.first && from < doubt.hole)
    if (touched.length === 0 || !log.transactions.inDoubt.includes(doubt)) return false
    const range = { from: touched[0]!.from, to: touched.at(-1)!.to }
    const batches = judged(ownBatches(hosted, range), doubt, judge)
    if (!(await rewrites.repair(log, range, batches, { isSame: true, resolves: doubt }))) return false

    events.resolved({
      topicId: hosted.topicId,
      partition: hosted.id,
      producerId: doubt.producerId,
      first: doubt.first,
    })
    return true
  }

  /**
   * Keeps the records that any other replica shows to consumers. A record that none shows was aborted, or has a
   * newer one of its key.
   */
  async #asOthersShow(hosted: HostedPartition, batch: Buffer): Promise<Buffer> {
    const { clusterView, peerRecords } = this.#parts
    const others = hosted.replica.partition.replicas.filter(
      id => id !== clusterView.brokerId && clusterView.image.isActive(id),
    )
    const asked = others.map(id => peerRecords.visibleOffsets(id, hosted, batch).catch(unlessDamaged))
    const answers = (await Promise.all(asked)).filter(offsets => offsets !== null)
    if (answers.length === 0)
      throw new UnavailableRecords('no other replica knows how the transaction has ended')

    const visible = new Set(answers.flat())
    return thinnedBatch(
      batch,
      (await recordsOf(batch)).filter(({ offset }) => visible.has(offset)),
    )
  }
}

/** Tries the first batch of the transaction, so that no segment is written in vain. */
async function canJudge(hosted: HostedPartition, doubt: TransactionInDoubt, judge: Judge): Promise<boolean> {
  try {
    for await (const batch of ownBatches(hosted, { from: doubt.first, to: doubt.hole }))
      if (belongsTo(doubt, batch)) return Boolean(await judge(batch))
    return true
  } catch (error) {
    return unlessDamaged(error) ?? false
  }
}

async function* judged(
  batches: AsyncIterable<Buffer>,
  doubt: TransactionInDoubt,
  judge: Judge,
): AsyncGenerator<Buffer> {
  for await (const batch of batches) yield belongsTo(doubt, batch) ? judge(batch) : batch
}

function belongsTo({ producerId, first, hole }: TransactionInDoubt, batch: Buffer): boolean {
  const header = headerOf(batch)
  const isInside = header.baseOffset >= first && header.baseOffset < hole
  return isInside && header.producerId === producerId && isTransactional(batch) && !isControl(batch)
}

function unlessDamaged(error: unknown): null {
  if (error instanceof UnreadableRecords) return null
  throw error
}
