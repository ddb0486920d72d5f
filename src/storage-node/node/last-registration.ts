import { join } from 'node:path'
import type { Disk } from '../../shared/io/disk.ts'
import { DAMAGED_MAX, type DamagedReplica } from '../../shared/metadata/commands/register-broker.ts'

/** Registration of the process that used this disk last. */
export type KnownRegistration = {
  /** Epoch under which this process, or one before it, has served; null: none has. */
  readonly brokerEpoch: number | null
  /**
   * Set when the process had sent its registration and got no answer. The controller may have accepted it, or may still do so. The process has
   * taken no records yet, so the next one goes on as the same incarnation.
   */
  readonly incarnationId?: string
  /** Partitions that have lost records on this disk since then. No controller knows of them yet. Left out: there are none. */
  readonly damaged?: readonly DamagedReplica[]
}

const NAME = 'registration.json'
/** File of releases that had no copies of records yet, written at a clean stop only. */
const OLD_NAME = 'clean-stop.json'

/**
 * Keeps the proof that this disk has all records that its broker has acknowledged: the epoch under which the broker is registered. These
 * records are synced, so a process that was killed has lost none. Another disk, or a copy from before the last start, has another epoch or
 * none: its broker leaves all ISRs and ELRs. If only some partitions have lost records, the broker leaves only the ISRs and ELRs of these.
 *
 * The file lies among the records: if their folder is emptied, the proof is gone as well.
 */
export class LastRegistration {
  readonly #disk: Disk
  readonly #path: string
  readonly #oldPath: string
  #served: number | null = null
  #damaged: readonly DamagedReplica[] = []
  /** The disk knows the newest registration. */
  #isKnown = true

  /** `folder`: the data directory of the node. `records`: the folder of the records inside it. */
  constructor(disk: Disk, folder: string, records: string) {
    this.#disk = disk
    this.#path = join(records, NAME)
    this.#oldPath = join(folder, OLD_NAME)
  }

  /** Null: no process was registered from this disk, or the file is damaged. */
  find(): KnownRegistration | null {
    const path = [this.#path, this.#oldPath].find(path => this.#disk.exists(path))
    const found = path === undefined ? null : parseRegistration(this.#disk.readFile(path))
    this.#served = found?.brokerEpoch ?? null
    this.#damaged = found?.damaged ?? []
    return found
  }

  /**
   * Notes that these partitions lack records that were synced. Null: any partition may, so this disk proves nothing any more. Durable when it
   * returns. The next process registers as a new incarnation: the one before might be registered already, without the damage.
   */
  lost(partitions: readonly DamagedReplica[] | null): void {
    const { brokerEpoch = null, damaged: known = [] } = this.find() ?? {}
    const isNew = ({ topicId, partition }: DamagedReplica): boolean =>
      !known.some(each => each.topicId === topicId && each.partition === partition)
    const damaged = [...known, ...(partitions ?? []).filter(isNew)]
    const provesNothing = partitions === null || damaged.length > DAMAGED_MAX
    this.#note(provesNothing ? { brokerEpoch: null } : { brokerEpoch, damaged })
  }

  /** Must be called before a process registers, the first time or once more. Durable when it returns. */
  registers(incarnationId: string): void {
    const damaged = this.#damaged.length === 0 ? {} : { damaged: this.#damaged }
    if (this.#isKnown) this.#note({ brokerEpoch: this.#served, incarnationId, ...damaged })
    this.#isKnown = false
  }

  /** Must be called before the process serves under the epoch that it got. Durable when it returns. */
  registered(brokerEpoch: number): void {
    this.#served = brokerEpoch
    this.#damaged = []
    this.#note({ brokerEpoch })
    this.#isKnown = true
  }

  #note(registration: KnownRegistration): void {
    this.#disk.replaceFile(this.#path, Buffer.from(JSON.stringify(registration)))
    if (this.#disk.exists(this.#oldPath)) this.#disk.remove(this.#oldPath)
  }
}

/** Null: the file is damaged. */
function parseRegistration(bytes: Uint8Array): KnownRegistration | null {
  try {
    const registration = JSON.parse(bytes.toString()) as KnownRegistration
    const { brokerEpoch } = registration
    return typeof brokerEpoch === 'number' || brokerEpoch === null ? registration : null
  } catch {
    return null
  }
}
