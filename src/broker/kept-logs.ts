import { join } from 'node:path'
import { isOfSystem } from '../base/errors.ts'
import type { Disk } from '../io/disk.ts'
import type { PartitionLog } from '../records/partition-log.ts'
import type { Records } from '../records/records.ts'

const NAME = 'kept.json'
/** Stands for a recovery epoch before all others, so that every log is sorted again. */
const NO_EPOCH = -1

/** `recoveryEpoch`: of the metadata by which all logs were sorted last. `logs`: the kept ones, by {@link PartitionLog.created}. */
type Saved = { readonly recoveryEpoch: number; readonly logs: readonly number[] }

export type KeptLogsParts = {
  readonly disk: Pick<Disk, 'exists' | 'readFile' | 'replaceFile'>
  /** The folder of the records. */
  readonly folder: string
  readonly records: Records
}

/**
 * Logs for which the metadata has had no place since it went back in time. Nobody has deleted their topics or moved their partitions, so they may
 * be the only copies. They are not served. They stay until an operator deletes them, or a recovery brings their partitions back.
 *
 * After the metadata has gone back, all logs are *sorted* once: each belongs to a replica, or is kept.
 */
export class KeptLogs {
  readonly #parts: KeptLogsParts
  readonly #logs = new Set<PartitionLog>()
  #sortedIn: number

  constructor(parts: KeptLogsParts) {
    this.#parts = parts
    const { recoveryEpoch, logs } = this.#load()
    this.#sortedIn = recoveryEpoch

    const numbers = new Set(logs)
    for (const log of parts.records.logs) if (numbers.has(log.created)) this.#logs.add(log)
  }

  get all(): ReadonlySet<PartitionLog> {
    return this.#logs
  }

  add(log: PartitionLog): void {
    this.#logs.add(log)
  }

  takeBack(log: PartitionLog): void {
    this.#logs.delete(log)
  }

  /** Deletes all kept logs. Resolves when their files are gone. */
  async deleteAll(): Promise<void> {
    const logs = [...this.#logs]
    this.#logs.clear()
    await Promise.all(logs.map(log => this.#parts.records.delete(log)))
  }

  isSortingDue(recoveryEpoch: number): boolean {
    return recoveryEpoch > this.#sortedIn
  }

  /** Notes that the metadata went back without a recovery. */
  wentBack(): void {
    this.sorted(NO_EPOCH)
  }

  /** Notes that all logs are sorted. If the disk cannot take that now, logs without a place go on being kept. */
  sorted(recoveryEpoch: number): void {
    const saved: Saved = { recoveryEpoch, logs: Array.from(this.#logs, ({ created }) => created) }
    try {
      this.#parts.disk.replaceFile(this.#path, Buffer.from(JSON.stringify(saved)))
      this.#sortedIn = recoveryEpoch
    } catch (error) {
      if (!isOfSystem(error)) throw error
      this.#sortedIn = NO_EPOCH
    }
  }

  /** A damaged file costs no log: all are sorted again. */
  #load(): Saved {
    const { disk } = this.#parts
    if (!disk.exists(this.#path)) return { recoveryEpoch: 0, logs: [] }

    try {
      const { recoveryEpoch, logs } = JSON.parse(disk.readFile(this.#path).toString()) as Saved
      return { recoveryEpoch: recoveryEpoch ?? NO_EPOCH, logs: [...logs] }
    } catch {
      return { recoveryEpoch: NO_EPOCH, logs: [] }
    }
  }

  get #path(): string {
    return join(this.#parts.folder, NAME)
  }
}
