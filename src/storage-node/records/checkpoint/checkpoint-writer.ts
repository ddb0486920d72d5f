import { join } from 'node:path'
import type { AsyncDisk } from '../../../shared/io/async-disk.ts'
import { bytesOf } from '../segments/segment-file.ts'
import type { CheckpointHead, SavedLog } from './checkpoint.ts'
import { COPIES } from './checkpoint.ts'
import type { FolderFormat } from './format-file.ts'
import type { SavedLists } from './list-changes.ts'
import { withoutSame } from './list-changes.ts'
import type { CheckpointEnd } from './sections.ts'
import { encodeSection } from './sections.ts'

/** Other work gets a turn after this many bytes. */
const PAUSE_BYTES = 256 * 1024

export type CheckpointWriterParts = {
  readonly disk: AsyncDisk
  readonly folder: string
  readonly format: FolderFormat
  /** The files begin again when the changes in them are this large, and larger than their first checkpoint. */
  readonly changesBytesMin: number
  /** Lets other work run, and resolves after it: a checkpoint can be very large. */
  readonly pause: () => Promise<void>
}

/** Everything if the writer {@link CheckpointWriter.wantsAll}; else what has changed since the checkpoint before. */
export type Changes = CheckpointHead & {
  readonly logs: readonly SavedLog[]
  readonly deleted: readonly number[]
}

/** Appends checkpoints to both copies. Each has what has changed, so it costs no more for a node that holds much. */
export class CheckpointWriter {
  readonly #parts: CheckpointWriterParts
  #number: number
  /** Bytes of a copy, and of its first checkpoint. 0: it is not known how the copies end. */
  #bytes = 0
  #firstBytes = 0
  readonly #lists = new Map<number, SavedLists>()

  /** `number`: that of the newest checkpoint on the disk. */
  constructor(parts: CheckpointWriterParts, number: number) {
    this.#parts = parts
    this.#number = number
  }

  get wantsAll(): boolean {
    const changes = this.#bytes - this.#firstBytes
    return this.#bytes === 0 || changes > Math.max(this.#firstBytes, this.#parts.changesBytesMin)
  }

  /** Makes the next checkpoint a whole one: changes were taken, and not written. */
  startOver(): void {
    this.#bytes = 0
  }

  /** The checkpoint is durable when it resolves. Returns the bytes that were written to each copy. */
  async write(changes: Changes): Promise<number> {
    const { folder, format } = this.#parts
    const position = this.wantsAll ? 0 : this.#bytes
    this.startOver()
    if (position === 0) this.#lists.clear()
    const pieces = await this.#encode(changes)
    for (const name of COPIES) await this.#writeCopy(join(folder, name), pieces, position)
    if (!format.isMarked) await format.mark()

    this.#bytes = position + bytesOf(pieces)
    if (position === 0) this.#firstBytes = this.#bytes
    return this.#bytes - position
  }

  async #encode({ logs, ...head }: Changes): Promise<Buffer[]> {
    const pieces: Buffer[] = []
    let unpaused = 0
    for (const { producers = [], ...state } of logs) {
      const created = state.created ?? state.log
      const { changes, lists } = withoutSame(state, this.#lists.get(created))
      if (lists.size === 0) this.#lists.delete(created)
      else this.#lists.set(created, lists)
      const content = Buffer.from(JSON.stringify(changes))
      pieces.push(...encodeSection({ kind: 'log', content }))
      for (const chunk of producers) pieces.push(...encodeSection({ kind: 'producers', content: chunk }))
      unpaused += content.length + bytesOf(producers)
      if (unpaused < PAUSE_BYTES) continue
      unpaused = 0
      await this.#parts.pause()
    }
    for (const created of head.deleted) this.#lists.delete(created)
    const end: CheckpointEnd = { ...head, number: ++this.#number }
    return [...pieces, ...encodeSection({ kind: 'end', content: Buffer.from(JSON.stringify(end)) })]
  }

  /** At position 0 it replaces the file, atomically. */
  async #writeCopy(path: string, pieces: readonly Buffer[], position: number): Promise<void> {
    const { disk, folder } = this.#parts
    const aside = `${path}.tmp`
    const file = await (position === 0 ? disk.open(aside, 'create') : disk.open(path, 'existing'))
    try {
      await file.write(pieces, position)
      await file.sync()
    } finally {
      await file.close()
    }
    if (position > 0) return
    await disk.rename(aside, path)
    await disk.syncFolder(folder)
  }
}
