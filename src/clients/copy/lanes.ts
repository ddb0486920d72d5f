import { messageOf } from 'dmq-wire/base/errors'
import { inParallel } from '../../shared/base/in-parallel.ts'
import { Loan } from '../../shared/base/memory-pool.ts'
import type { TopicPartition } from '../../shared/base/topic-partition.ts'
import { sleep } from '../../shared/io/clock.ts'
import { recordCountOf } from '../../shared/protocol/kafka/record-batch.ts'
import type { Piece } from '../../shared/protocol/rest/copy-schemas.ts'
import { type Appended, nameOf, type Read, type Source, type Target } from './ends.ts'
import type { OutageOptions, Outages, Subject } from './outages.ts'
import type { PartitionCopy } from './partition-copy.ts'
import { PAUSE_MS } from './patience.ts'

/** Lanes that work at once, and what each reads at a time. Together they bound the memory of a copy. */
const LANES = 6
export const READ_BYTES = 2 * 2 ** 20
const PARTITIONS_A_LANE = 200
const NO_BATCHES: Read = { kind: 'batches', batches: [], aborted: [] }

export type Totals = { records: number; bytes: number }
export type LaneOptions = OutageOptions & { readonly bytesPerSecond?: number | undefined }

/** What one step of a lane has done: the partitions that have moved, and why others have not. */
type Step = { readonly moved: Set<PartitionCopy>; readonly failed: Map<PartitionCopy, string> }

/** The outage of a partition that the source shows, but whose records do not move. */
export function stallOf(place: TopicPartition): Subject {
  return { key: `${place.topic} ${place.partition} stalls`, text: `${nameOf(place)} is not copied` }
}

/** Moves records from the source to the target. A lane reads for some partitions, writes what it got, and reads again. */
export class Lanes {
  readonly totals: Totals = { records: 0, bytes: 0 }
  readonly #source: Source
  readonly #target: Target
  readonly #outages: Outages
  readonly #options: LaneOptions
  /** Partitions whose last piece has no answer. The target may have taken it. */
  readonly #unanswered = new Set<PartitionCopy>()
  /** When the bytes so far are paid for, under a limit. */
  #paidAt = 0
  /** Since when every step has failed. Without it, each lane would wait for a whole timeout when an end is down. */
  #failingSince: number | undefined
  /** True: what the source has told of its partitions is out of date. */
  isStale = false

  constructor(source: Source, target: Target, outages: Outages, options: LaneOptions) {
    this.#source = source
    this.#target = target
    this.#outages = outages
    this.#options = options
  }

  /** Copies until all partitions are done, or `isOver` says so. */
  async run(all: readonly PartitionCopy[], isOver: () => boolean): Promise<void> {
    this.isStale = false
    this.#failingSince = undefined
    const open = all.filter(copy => !copy.isDone).sort((a, b) => a.source.lane - b.source.lane)
    const size = Math.min(PARTITIONS_A_LANE, Math.ceil(open.length / LANES))
    const lanes = Array.from({ length: open.length && Math.ceil(open.length / size) }, (_, i) =>
      open.slice(i * size, (i + 1) * size),
    )
    await inParallel(lanes, LANES, async lane => {
      for (
        let left = lane;
        left.length > 0 && !isOver() && !this.isStale;
        left = left.filter(copy => !copy.isDone)
      )
        await this.#judge(left, await this.#step(left))
    })
    for (const copy of all) if (copy.isWhole || copy.fault !== null) this.#outages.end(stallOf(copy))
  }

  async #judge(copies: readonly PartitionCopy[], { moved, failed }: Step): Promise<void> {
    const { clock } = this.#options
    const hasMoved = copies.some(copy => moved.has(copy) && !failed.has(copy))
    this.#failingSince = hasMoved ? undefined : (this.#failingSince ?? clock.monotonic())
    for (const copy of copies) {
      // The bytes of a read may all have gone to other partitions.
      const why = failed.get(copy) ?? (hasMoved ? null : 'the source sends no records, though it has more')
      if (why !== null) copy.isPassedOver = !this.#outages.fail(stallOf(copy), why, this.#failingSince)
      else if (moved.has(copy)) this.#outages.end(stallOf(copy))
    }
    if (!hasMoved && copies.some(({ isDone }) => !isDone)) await sleep(clock, PAUSE_MS)
  }

  async #step(copies: readonly PartitionCopy[]): Promise<Step> {
    const step: Step = { moved: new Set(), failed: new Map() }
    const unknown = copies.filter(({ end }) => end === null)
    await this.#write(
      unknown.map(copy => [copy, { partition: copy.partition, at: 0, start: 0, batches: [] }]),
      step,
    )

    const ready = copies.filter(copy => copy.end !== null && !copy.isDone)
    const loan = new Loan()
    const reads = await this.#read(
      ready.filter(({ wanted }) => wanted !== null),
      loan,
    )
    const pieces: [PartitionCopy, Piece][] = []
    for (const copy of ready) {
      const before = copy.wanted?.offset
      const piece = await this.#take(copy, reads.get(copy) ?? NO_BATCHES, step)
      if (piece !== null) pieces.push([copy, piece])
      if (copy.isDone || copy.wanted?.offset !== before) step.moved.add(copy)
    }
    await this.#write(pieces, step)
    loan.end()
    return step
  }

  async #read(copies: readonly PartitionCopy[], loan: Loan): Promise<Map<PartitionCopy, Read>> {
    if (copies.length === 0) return new Map()
    const share = Math.ceil((this.#options.bytesPerSecond ?? Number.POSITIVE_INFINITY) / LANES)
    const wanted = copies.map(({ wanted }) => wanted!)
    const reads = await this.#source
      .read(wanted, Math.min(READ_BYTES, share), loan)
      .catch(error => wanted.map((): Read => ({ kind: 'later', why: this.#whyOf(error) })))
    return new Map(copies.map((copy, i) => [copy, reads[i]!]))
  }

  async #take(copy: PartitionCopy, read: Read, { failed }: Step): Promise<Piece | null> {
    if (read.kind === 'batches') return copy.take(read.batches, read.aborted)
    if (read.kind === 'damaged') return copy.takeDamage(read.to, read.why)
    if (read.kind === 'failed') copy.stop(read.why)
    else if (read.kind === 'diverged') copy.diverged(read.from)
    else if (read.kind === 'later') failed.set(copy, read.why)
    else {
      this.isStale = true
      failed.set(copy, 'the source refuses offsets that it says it has')
    }
    return null
  }

  async #write(pieces: readonly [PartitionCopy, Piece][], step: Step): Promise<void> {
    for (const [topic, some] of Map.groupBy(pieces, ([{ into }]) => into)) {
      const sent = some.map(([, piece]) => piece)
      await this.#pay(sent)
      const answers = await this.#target
        .append(topic, some[0]![0].origin, sent)
        .catch(error => sent.map((): Appended => ({ why: this.#whyOf(error) })))
      for (const [i, [copy, piece]] of some.entries()) {
        const answer = answers?.[i]
        if (answer === undefined) copy.stop(`at the target, ${topic} has been promoted or deleted`)
        else if (answer.end !== undefined) this.#noteAnswer(copy, piece, answer.end, answer)
        else {
          step.failed.set(copy, `at the target: ${answer.why}`)
          if (piece.batches.length > 0) this.#unanswered.add(copy)
        }
        step.moved.add(copy)
      }
    }
  }

  #noteAnswer(copy: PartitionCopy, { at, batches }: Piece, end: number, answer: Appended): void {
    const mayBeOwn = this.#unanswered.delete(copy) || answer.isAppended !== false
    copy.reached(end, answer.last)
    copy.start = answer.start ?? null
    if (batches.length === 0 || end <= at) return
    if (!mayBeOwn)
      return this.#options.tell(
        `another dmq copy writes to ${copy.into} at the target. That does no harm, but one is enough`,
      )
    for (const batch of batches) {
      this.totals.records += recordCountOf(batch)
      this.totals.bytes += batch.length
    }
  }

  /** Throws an error that trying again cannot mend. */
  #whyOf(error: unknown): string {
    if (!this.#outages.mayPass(error)) throw error
    return messageOf(error)
  }

  async #pay(pieces: readonly Piece[]): Promise<void> {
    const { bytesPerSecond, clock } = this.#options
    if (bytesPerSecond === undefined) return
    const bytes = pieces.flatMap(({ batches }) => batches).reduce((sum, { length }) => sum + length, 0)
    this.#paidAt = Math.max(this.#paidAt, clock.monotonic()) + (1_000 * bytes) / bytesPerSecond
    await sleep(clock, Math.max(0, this.#paidAt - clock.monotonic()))
  }
}
