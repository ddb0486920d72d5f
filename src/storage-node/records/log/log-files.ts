import type { SavedLog } from '../checkpoint/checkpoint.ts'
import { isPassing } from '../patience.ts'
import type { AbortedIndex } from '../producers/aborted-index.ts'
import type { FolderParts } from '../segments/log-folder.ts'
import {
  ownFiles,
  removeFiles,
  removeLogFolder,
  removeSegments,
  withIndexes,
} from '../segments/log-folder.ts'
import type { SegmentAppender } from '../segments/segment-appender.ts'
import type { SegmentReplacer } from '../segments/segment-replacer.ts'
import type { LogContent } from './log-content.ts'

/** The objects that write files into the folder of a log. */
export type FileOwners = {
  readonly appender: Pick<SegmentAppender, 'storeIndexes'>
  readonly replacer: Pick<SegmentReplacer, 'replaced' | 'removeReplaced'>
  readonly aborted: Pick<AbortedIndex, 'paths' | 'store' | 'removeAllBut'>
}

type Content = Pick<LogContent, 'state' | 'segments' | 'producers' | 'isDeleted'>

/** Keeps the folder of a log in step with the checkpoints: it stores indexes, and removes the files that none names. */
export class LogFiles {
  readonly #log: Content
  readonly #folder: FolderParts
  readonly #owners: FileOwners
  #writing: Promise<unknown> = Promise.resolve()

  constructor(log: Content, folder: FolderParts, owners: FileOwners) {
    this.#log = log
    this.#folder = folder
    this.#owners = owners
  }

  /** Runs work on the files when all earlier work has ended. */
  exclusively<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#writing.then(work)
    this.#writing = done.catch(() => {})
    return done
  }

  /** Returns the log's part of a checkpoint. `saved` is to be called when that is durable, and deletes the files that it no longer names. */
  save(isWhole: boolean): { readonly state: SavedLog; readonly saved: () => Promise<void> } {
    const { state, segments, producers } = this.#log
    const { replacer, aborted } = this.#owners
    const { replaced } = replacer
    const saved = async (): Promise<void> => {
      segments.grown.saved(state.settled)
      if (replaced.length > 0) await replacer.removeReplaced(replaced)
      await aborted.removeAllBut(state.transactions?.pages ?? [])
    }
    return { state: { ...state, producers: producers.takeChanges(isWhole) }, saved }
  }

  /** Writes what is new in the indexes to their files. On a full disk it stays in memory. */
  storeIndexes(): Promise<void> {
    return this.exclusively(async () => {
      if (this.#log.isDeleted) return
      await this.#owners.appender.storeIndexes()
      await this.#owners.aborted.store()
    }).catch(error => (isPassing(error) ? undefined : Promise.reject(error)))
  }

  /** Removes segments that the log has dropped, with their indexes. */
  removeSegments(paths: readonly string[]): Promise<void> {
    return removeSegments(this.#folder, paths)
  }

  /** Removes files that do not belong to the log. A crash or a truncation has left them behind. */
  removeUnknown(): Promise<void> {
    const { segments } = this.#log
    const { replacer, aborted } = this.#owners
    segments.interruptRewrite()
    return this.exclusively(async () => {
      const found = await ownFiles(this.#folder)
      const paths = [...segments.all.map(({ path }) => path), ...replacer.replaced]
      const known = new Set([...withIndexes(paths), ...aborted.paths])
      await removeFiles(
        this.#folder,
        found.filter(path => !known.has(path)),
      )
    })
  }

  /** Removes all files of a log that is deleted. */
  removeAll(): Promise<void> {
    this.#log.segments.clear()
    this.#log.producers.clear()
    return this.exclusively(() => removeLogFolder(this.#folder))
  }
}
