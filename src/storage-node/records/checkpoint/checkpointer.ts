import { inParallel } from '../../../shared/base/in-parallel.ts'
import type { Journal } from '../journal/journal.ts'
import type { RecordsMeasures } from '../measures.ts'
import type { PartitionLog } from '../partition-log.ts'
import type { Patience } from '../patience.ts'
import type { OpenFiles } from '../segments/open-files.ts'
import type { CheckpointWriter } from './checkpoint-writer.ts'

/** Logs whose indexes are written at a time. */
const INDEXES_AT_ONCE = 4

export type CheckpointerParts = {
  readonly writer: CheckpointWriter
  readonly journal: Journal
  readonly files: OpenFiles
  readonly patience: Patience
  readonly measures: RecordsMeasures
  readonly logs: () => Iterable<PartitionLog>
  readonly nextLog: () => number
  /** Called after each checkpoint. */
  readonly ended: () => void
  readonly failed: (error: unknown) => void
}

/**
 * Makes checkpoints, one at a time, while records are written. It takes the state of the logs in one turn of the event
 * loop, syncs the files that this names, and writes it. Then it deletes what the older checkpoint needed.
 */
export class Checkpointer {
  readonly #parts: CheckpointerParts
  #changed = new Set<PartitionLog>()
  #deleted: number[] = []
  /** Everything in the journal files before this one is in segments. */
  #flushedBefore = 0
  #droppedBefore = 0
  #running: Promise<void> | null = null
  /** The checkpoint that follows the one under way. */
  #next: Promise<void> | null = null
  #hasFailed = false

  constructor(parts: CheckpointerParts) {
    this.#parts = parts
  }

  get isRunning(): boolean {
    return this.#running !== null
  }

  get hasChanges(): boolean {
    return this.#changed.size > 0 || this.#deleted.length > 0
  }

  /** Number of journal files, as far as they were begun by this process. */
  get parts(): number {
    return this.#droppedBefore === 0 ? 0 : this.#parts.journal.next.sequence - this.#droppedBefore
  }

  changed(log: PartitionLog): void {
    if (!log.isDeleted) this.#changed.add(log)
  }

  deleted(log: PartitionLog): void {
    this.#changed.delete(log)
    this.#deleted.push(log.created)
  }

  /**
   * Resolves when a checkpoint has everything as of now, or never will. `flushedBefore`: everything in the
   * journal files before this one is in segments, so they can go.
   */
  save(flushedBefore = 0): Promise<void> {
    this.#flushedBefore = Math.max(this.#flushedBefore, flushedBefore)
    if (this.#running === null && this.#next === null) return this.#run()
    this.#next ??= this.#running!.then(() => {
      this.#next = null
      return this.#run()
    })
    return this.#next
  }

  #run(): Promise<void> {
    const { patience, failed, ended } = this.#parts
    this.#running = patience
      .run(() => this.#attempt())
      .catch(error => {
        this.#hasFailed = true
        failed(error)
      })
      .finally(() => {
        this.#running = null
        ended()
      })
    return this.#running
  }

  async #attempt(): Promise<void> {
    if (this.#hasFailed) return
    const { writer, journal, files, measures } = this.#parts
    const part = this.#flushedBefore
    await inParallel([...this.#changed], INDEXES_AT_ONCE, log => log.files.storeIndexes())
    // A journal file that is just being begun may not be durable yet.
    const oldestPart = (await journal.sequences()).find(one => one >= part && one < journal.next.sequence)

    const isWhole = writer.wantsAll
    const taken = [...(isWhole ? this.#parts.logs() : this.#changed)].map(log => log.files.save(isWhole))
    const changes = {
      journal: journal.next,
      ...(oldestPart === undefined ? {} : { oldestPart }),
      nextLog: this.#parts.nextLog(),
      logs: taken.map(({ state }) => state),
      deleted: this.#deleted,
    }
    this.#changed = new Set()
    this.#deleted = []
    try {
      await files.sync()
      measures.checkpointBytes = await writer.write(changes)
    } catch (error) {
      writer.startOver()
      throw error
    }

    for (const { saved } of taken) await saved()
    await journal.dropBefore(part)
    this.#droppedBefore = part
  }
}
