import { inParallel } from '../base/in-parallel.ts'
import { Loan } from '../base/memory-pool.ts'
import { sleep } from '../io/clock.ts'
import { nodeClock } from '../io/node-clock.ts'
import { recordCountOf } from '../protocol/kafka/record-batch.ts'
import type { Piece } from '../protocol/rest/copy-schemas.ts'
import { nameOf, type Read, type Source, type Target } from './ends.ts'
import type { PartitionCopy } from './partition-copy.ts'
import { Patience } from './patience.ts'

/** Lanes that work at once, and what each reads at a time. Together they bound the memory of a copy. */
const LANES = 6
const READ_BYTES = 2 * 2 ** 20
const PARTITIONS_A_LANE = 200

export type Totals = { records: number; bytes: number }
export type LaneOptions = { readonly timeoutMs: number; readonly bytesPerSecond?: number | undefined }

/** Moves records from the source to the target. A lane reads for some partitions, writes what it got, and reads again. */
export class Lanes {
  readonly totals: Totals = { records: 0, bytes: 0 }
  readonly #source: Source
  readonly #target: Target
  readonly #options: LaneOptions
  /** When the bytes so far are paid for, under a limit. */
  #paidAt = 0
  /** True: what the source has told of its partitions is out of date. */
  isStale = false

  constructor(source: Source, target: Target, options: LaneOptions) {
    this.#source = source
    this.#target = target
    this.#options = options
  }

  /** Copies until all partitions are done, or `isOver` says so. */
  async run(all: readonly PartitionCopy[], isOver: () => boolean): Promise<void> {
    this.isStale = false
    const open = all.filter(copy => !copy.isDone).sort((a, b) => a.source.lane - b.source.lane)
    const size = Math.min(PARTITIONS_A_LANE, Math.ceil(open.length / LANES))
    const lanes = Array.from({ length: open.length && Math.ceil(open.length / size) }, (_, i) =>
      open.slice(i * size, (i + 1) * size),
    )
    await inParallel(lanes, LANES, async lane => {
      const patience = new Patience(this.#options.timeoutMs)
      for (
        let left = lane;
        left.length > 0 && !isOver() && !this.isStale;
        left = left.filter(copy => !copy.isDone)
      ) {
        const why = await patience.insist(() => this.#step(left))
        if (why === null) patience.moved()
        else await patience.wait(why)
      }
    })
  }

  /** Returns why nothing has moved; null: something has. */
  async #step(copies: readonly PartitionCopy[]): Promise<string | null> {
    const unknown = copies.filter(({ end }) => end === null)
    const asking = await this.#write(
      unknown.map(copy => [copy, { partition: copy.partition, at: 0, start: 0, batches: [] }]),
    )
    const ready = copies.filter(copy => copy.end !== null && !copy.isDone)
    const reading = ready.filter(({ wanted }) => wanted !== null)
    const bytesMax = Math.min(
      READ_BYTES,
      Math.ceil((this.#options.bytesPerSecond ?? Number.POSITIVE_INFINITY) / LANES),
    )
    const loan = new Loan()
    const reads =
      reading.length === 0
        ? []
        : await this.#source.read(
            reading.map(({ wanted }) => wanted!),
            bytesMax,
            loan,
          )
    const readOf = new Map(reading.map((copy, i) => [copy, reads[i]!]))

    const pieces: [PartitionCopy, Piece][] = []
    let why = asking ?? `${nameOf(copies[0]!)}: the source sends no records, though it has more`
    let hasMoved = unknown.some(({ end }) => end !== null)
    for (const copy of ready) {
      const read: Read = readOf.get(copy) ?? { kind: 'batches', batches: [], aborted: [] }
      const before = copy.wanted?.offset
      const piece = read.kind === 'batches' ? await copy.take(read.batches, read.aborted) : null
      if (piece !== null) pieces.push([copy, piece])
      if (read.kind === 'failed') copy.stop(read.why)
      if (read.kind === 'diverged') copy.diverged(read.from)
      if (read.kind === 'later') why = `${nameOf(copy)}: ${read.why}`
      if (read.kind === 'outOfRange' || read.kind === 'gone') this.isStale = true
      hasMoved ||= copy.isDone || copy.wanted?.offset !== before
    }
    const writing = await this.#write(pieces)
    loan.end()
    return hasMoved || this.isStale || (pieces.length > 0 && writing === null) ? null : (writing ?? why)
  }

  /** Returns why a piece was not taken; null: all were. */
  async #write(pieces: readonly [PartitionCopy, Piece][]): Promise<string | null> {
    let why: string | null = null
    for (const [topic, some] of Map.groupBy(pieces, ([{ into }]) => into)) {
      const sent = some.map(([, piece]) => piece)
      await this.#pay(sent)
      const answers = await this.#target.append(topic, some[0]![0].origin, sent)
      for (const [i, [copy, piece]] of some.entries()) {
        const answer = answers?.[i]
        if (answer === undefined) copy.stop(`at the target, ${topic} has been promoted or deleted`)
        else if (answer.end === undefined) why = `${topic}-${copy.partition} at the target: ${answer.why}`
        else {
          copy.reached(answer.end, answer.last)
          for (const batch of piece.batches) {
            this.totals.records += recordCountOf(batch)
            this.totals.bytes += batch.length
          }
        }
      }
    }
    return why
  }

  async #pay(pieces: readonly Piece[]): Promise<void> {
    const { bytesPerSecond } = this.#options
    if (bytesPerSecond === undefined) return
    const bytes = pieces.flatMap(({ batches }) => batches).reduce((sum, { length }) => sum + length, 0)
    this.#paidAt = Math.max(this.#paidAt, nodeClock.monotonic()) + (1_000 * bytes) / bytesPerSecond
    await sleep(nodeClock, Math.max(0, this.#paidAt - nodeClock.monotonic()))
  }
}
