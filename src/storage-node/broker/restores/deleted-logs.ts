import { join } from 'node:path'
import { isOfSystem } from 'dmq-wire/base/errors'
import type { Disk } from '../../../shared/io/disk.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { awaitsReplicas } from '../../../shared/metadata/recovery.ts'
import { type DeletedLog, goesFurther } from '../../../shared/protocol/rest/log-traces.ts'
import type { LogOwner } from '../../records/records-parts.ts'

const NAME = 'deleted.jsonl'
/** The snapshots of one restore lie minutes apart, so only the newest deletions matter. */
const NOTES_MAX = 10_000

/** `recoveredAt`: of the metadata by which the log was deleted. */
export type DeletionNote = LogOwner & DeletedLog & { readonly recoveredAt: number }

/**
 * Notes how far a log went when this node deleted it, after a move or with its topic. If the other volumes of a restore are from before
 * that, no snapshot has its records, and only this note knows that they existed.
 *
 * The file has a line of JSON for each note. A disk that cannot take it holds up no deletion, which may be what makes space.
 */
export class DeletedLogs {
  readonly #disk: Disk
  readonly #path: string
  /** The oldest first. */
  readonly #notes = new Map<string, DeletionNote>()
  #lines = 0
  #unwritten: DeletionNote[] = []
  #written: Promise<void> = Promise.resolve()
  /** The recovery after which no partition with an older note waits any more. */
  #settledFor: number | null = null

  /** `folder`: that of the records. */
  constructor(disk: Disk, folder: string) {
    this.#disk = disk
    this.#path = join(folder, NAME)
    for (const note of this.#load()) {
      this.#remember(note)
      this.#lines += 1
    }
  }

  of(owner: LogOwner): DeletionNote | undefined {
    return this.#notes.get(keyOf(owner))
  }

  /** Resolves when the note is durable, or cannot be written. */
  add(note: DeletionNote): Promise<void> {
    this.#remember(note)
    if (this.#unwritten.push(note) === 1) this.#write(() => this.#append())
    return this.#written
  }

  /** Drops the notes from before a recovery once their partitions go on. Else a later restore would name a loss that was given up. */
  settle(image: Image): void {
    const { recoveredAt = 0 } = image.cluster
    if (this.#settledFor === recoveredAt) return
    const older = [...this.#notes.values()].filter(note => note.recoveredAt !== recoveredAt)
    const settled = older.filter(({ topicId, partition }) => {
      const row = image.topicById(topicId)?.rows[partition]
      return row === undefined || !awaitsReplicas(image, image.partition(row))
    })
    if (settled.length === older.length) this.#settledFor = recoveredAt
    for (const note of settled) this.#notes.delete(keyOf(note))
    if (settled.length > 0) this.#write(async () => this.#rewrite())
  }

  #remember(note: DeletionNote): void {
    const key = keyOf(note)
    const before = this.#notes.get(key)
    this.#notes.delete(key)
    // A move back to this node may have been cancelled before it had copied much.
    this.#notes.set(key, before !== undefined && goesFurther(before, note) ? before : note)
    if (this.#notes.size > NOTES_MAX) this.#notes.delete(this.#notes.keys().next().value!)
  }

  #write(work: () => Promise<void>): void {
    this.#written = this.#written.then(work).catch(error => {
      if (!isOfSystem(error)) throw error
    })
  }

  async #append(): Promise<void> {
    const notes = this.#unwritten
    this.#unwritten = []
    if (this.#lines === 0 || this.#lines + notes.length > 2 * NOTES_MAX) return this.#rewrite()
    const file = this.#disk.open(this.#path, 'existing')
    try {
      await file.writeDurably(linesOf(notes), file.size)
      this.#lines += notes.length
    } finally {
      file.close()
    }
  }

  #rewrite(): void {
    this.#disk.replaceFile(this.#path, linesOf([...this.#notes.values()]))
    this.#lines = this.#notes.size
  }

  #load(): DeletionNote[] {
    return attempted(() => this.#disk.readFile(this.#path).toString().split('\n'))
      .flat()
      .flatMap(line => attempted(() => JSON.parse(line) as DeletionNote))
      .filter(note => Number.isInteger(note?.end) && typeof note.inSyncFrom === 'object')
  }
}

function keyOf({ topicId, partition }: LogOwner): string {
  return `${topicId}-${partition}`
}

/** Each line begins with the line break, so that one which a crash has torn spoils no other. */
function linesOf(notes: readonly DeletionNote[]): Buffer {
  return Buffer.from(notes.map(note => `\n${JSON.stringify(note)}`).join(''))
}

/** Returns nothing for a file that is absent, and for a line that is torn. */
function attempted<T>(read: () => T): T[] {
  try {
    return [read()]
  } catch {
    return []
  }
}
