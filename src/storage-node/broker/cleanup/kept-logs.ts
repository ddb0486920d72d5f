import { basename, join } from 'node:path'
import { isOfSystem } from 'dmq-wire/base/errors'
import type { Disk } from '../../../shared/io/disk.ts'
import { goesFurther, type LogEnd } from '../../../shared/protocol/rest/log-traces.ts'
import type { PartitionLog } from '../../records/partition-log.ts'
import type { Records } from '../../records/records.ts'
import type { LogOwner } from '../../records/records-parts.ts'
import { ByPartition } from '../by-partition.ts'

const NAME = 'kept.json'
/** Stands for a recovery epoch before all others, so that every log is checked again. */
const NO_EPOCH = -1

/** `recoveryEpoch`: of the metadata against which all logs were checked last. `logs`: the kept ones, by the names of their folders. */
type Saved = { readonly recoveryEpoch: number; readonly logs: readonly string[] }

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
 * Logs of partitions that went on while their disk was missing are kept in the same way.
 *
 * After the metadata has gone back, all logs are *checked* against it once: each belongs to a replica, or is kept.
 */
export class KeptLogs {
  readonly #parts: KeptLogsParts
  readonly #logs = new Set<PartitionLog>()
  /** Made when it is needed, and dropped with each change. */
  #byPartition: ByPartition<PartitionLog> | null = null
  #checkedIn: number
  #isSaved: boolean

  constructor(parts: KeptLogsParts) {
    this.#parts = parts
    const { recoveryEpoch, logs } = this.#load()
    this.#checkedIn = recoveryEpoch

    const names = new Set(logs)
    for (const log of parts.records.logs) if (names.has(nameOf(log))) this.#logs.add(log)
    // A listed log may be missing after damage to the journal. Then the list is saved again: else a new log of the same name would count as kept.
    this.#isSaved = this.#logs.size === names.size
  }

  get all(): ReadonlySet<PartitionLog> {
    return this.#logs
  }

  /** True if the next process would find the same logs kept. */
  get isSaved(): boolean {
    return this.#isSaved
  }

  /** Returns the kept log of a partition that goes furthest. */
  of({ topicId, partition }: LogOwner): PartitionLog | undefined {
    if (this.#logs.size === 0) return undefined
    this.#byPartition ??= furthestOf(this.#logs)
    return this.#byPartition.get(topicId, partition)
  }

  add(log: PartitionLog): void {
    this.#logs.add(log)
    this.#byPartition = null
    this.#isSaved = false
  }

  takeBack(log: PartitionLog): void {
    this.#logs.delete(log)
    this.#byPartition = null
    this.#isSaved = false
  }

  /** Deletes all kept logs. Resolves when their files are gone. */
  async deleteAll(): Promise<void> {
    const logs = [...this.#logs]
    this.#logs.clear()
    this.#byPartition = null
    await Promise.all(logs.map(log => this.#parts.records.delete(log)))
  }

  isCheckDue(recoveryEpoch: number): boolean {
    return recoveryEpoch > this.#checkedIn
  }

  /** Notes that the metadata went back without a recovery. */
  wentBack(): void {
    this.checked(NO_EPOCH)
  }

  checked(recoveryEpoch: number): void {
    this.#checkedIn = recoveryEpoch
    this.#isSaved = false
    this.save()
  }

  /** Writes the list if it has changed. If the disk cannot take it now, the next call tries again. */
  save(): void {
    if (this.#isSaved) return

    const saved: Saved = { recoveryEpoch: this.#checkedIn, logs: Array.from(this.#logs, nameOf) }
    try {
      this.#parts.disk.replaceFile(this.#path, Buffer.from(JSON.stringify(saved)))
      this.#isSaved = true
    } catch (error) {
      if (!isOfSystem(error)) throw error
    }
  }

  /** A damaged file costs no log: all are checked again. */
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

function nameOf({ segments }: PartitionLog): string {
  return basename(segments.folder)
}

function furthestOf(logs: Iterable<PartitionLog>): ByPartition<PartitionLog> {
  const endOf = ({ end, lastEpoch: epoch }: PartitionLog): LogEnd => ({ end, epoch })
  const furthest = new ByPartition<PartitionLog>()
  for (const log of logs) {
    const other = furthest.get(log.topicId, log.partition)
    if (other === undefined || goesFurther(endOf(log), endOf(other)))
      furthest.set(log.topicId, log.partition, log)
  }
  return furthest
}
