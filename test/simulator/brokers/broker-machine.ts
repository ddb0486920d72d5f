import type { Chance } from '../../harness/chance.ts'
import { type Fault, MemoryDisk } from '../../harness/disks/memory-disk.ts'
import type { MachineClock } from '../world/virtual-clock.ts'
import type { BrokerProcess } from './broker-process.ts'
import type { StoredLog } from './stored-log.ts'
import type { Request } from './wire.ts'

export const DATA_FOLDER = '/data'
export const RECORDS_FOLDER = '/data/records'

export type DiskSnapshot = Pick<BrokerMachine, 'disk' | 'hasServed' | 'isJournalDamaged'>

/** A machine of a storage node, with all that outlives its processes. */
export class BrokerMachine {
  readonly id: number
  readonly rack: string
  readonly clock: MachineClock
  readonly chance: Chance
  /** Retention and compaction look so many times as often as in a real cluster. Some machines fall behind the others. */
  readonly haste: number
  /** The last registrations that its processes have sent. The network may still deliver a repeat of each. */
  registrations: readonly Request[] = []
  #disk = emptyDisk()
  /** Fault of the disk at present. It outlives the processes, and what is on the disk. */
  diskFault: Fault = () => {}
  /** Bytes of files that cannot be read, by their paths. A new file of the same name can. */
  readonly unreadable = new Map<string, { readonly from: number; readonly to: number }>()
  /** Some reads of segments fail before this time, or give wrong bytes. */
  readsBadlyUntil = 0
  /** No call to the disk ends before this time. */
  diskStuckUntil = 0
  /** Contents of the record logs on the disk, for the checks. */
  readonly logs = new Map<string, StoredLog>()
  process: BrokerProcess | null = null
  /** No process starts before this time. */
  downUntil = 0
  powered = true
  /** Set when the disk knows a registration under which a process has served. */
  hasServed = false
  /** Set when the disk has everything that was ever synced on this machine. */
  isWhole = false
  /** Set when bits were flipped on the disk, at some time. */
  isDamaged = false
  /** Set from damage to the journal until the next registration. */
  isJournalDamaged = false
  /** Tells its disks apart. An old copy of a disk is another one. */
  volume = 0
  #volumes = 0
  /** Mounts the volume that is missing. Null: none is. */
  #mount: (() => void) | null = null
  /** Copies of the disk from when its last two processes were registered. */
  #copies: readonly MemoryDisk[] = []
  /** Copy of the disk from when its last process was about to register. */
  #unanswered: MemoryDisk | null = null
  #isAnswered = false

  constructor(id: number, rack: string, clock: MachineClock, chance: Chance) {
    this.id = id
    this.rack = rack
    this.clock = clock
    this.chance = chance
    this.haste = chance.pick([100, 100, 100, 3])
    this.#use(this.#disk)
  }

  get disk(): MemoryDisk {
    return this.#disk
  }

  #use(disk: MemoryDisk): void {
    disk.fault = operation => {
      this.diskFault(operation)
      if (operation.kind === 'create') this.unreadable.delete(operation.path)
    }
    this.#disk = disk
  }

  /** The process must be gone. */
  losePower(): void {
    this.#use(this.#disk.outage((_, versions) => this.chance.between(0, versions - 1)))
  }

  /** A process is about to register. */
  registers(): void {
    this.#isAnswered = false
    this.#unanswered = this.hasServed && !this.isJournalDamaged ? this.#disk.killed() : null
  }

  /** A process is registered, and about to serve. */
  registered(): void {
    this.#isAnswered = true
    this.hasServed = true
    this.isWhole = true
    this.isJournalDamaged = false
    this.#copies = [...this.#copies, this.#disk.killed()].slice(-2)
  }

  loseDisk(): void {
    this.#use(emptyDisk())
    this.volume = ++this.#volumes
    this.logs.clear()
    this.unreadable.clear()
    this.hasServed = false
    this.isWhole = false
    this.#copies = []
    this.#unanswered = null
  }

  snapshot(): DiskSnapshot {
    return { disk: this.#disk.killed(), hasServed: this.hasServed, isJournalDamaged: this.isJournalDamaged }
  }

  /** Takes a copy of a snapshot as its own disk. No process may run here. */
  copyFrom({ disk, ...state }: DiskSnapshot): void {
    this.#use(disk.killed())
    Object.assign(this, state)
  }

  get lacksVolume(): boolean {
    return this.#mount !== null
  }

  /** Leaves an empty folder in the place of the disk, which stays whole. The process must be gone. */
  unmount(): void {
    const { disk, volume, hasServed, isJournalDamaged } = this
    const [logs, unreadable] = [[...this.logs], [...this.unreadable]]
    this.loseDisk()
    this.#mount = () => {
      this.loseDisk()
      this.#use(disk)
      Object.assign(this, { volume, hasServed, isJournalDamaged })
      for (const [key, log] of logs) this.logs.set(key, log)
      for (const [path, range] of unreadable) this.unreadable.set(path, range)
    }
  }

  /** Brings the disk back. It hides what was written meanwhile. The process must be gone. */
  mount(): void {
    this.#mount!()
    this.#mount = null
  }

  /** Puts back a copy of the disk from before the last process was registered. Returns whether there is one. */
  putBackDisk(): boolean {
    const copies = [this.#copies.at(-2), this.#unanswered].filter(copy => copy instanceof MemoryDisk)
    if (copies.length === 0) return false

    const copy = this.chance.pick(copies)
    const { volume } = this
    // A process that got no answer to its registration has written nothing.
    const isSame = copy === this.#unanswered && !this.#isAnswered
    this.loseDisk()
    if (isSame) this.volume = volume
    this.#use(copy)
    this.hasServed = true
    return true
  }
}

function emptyDisk(): MemoryDisk {
  const disk = new MemoryDisk()
  disk.makeFolder(RECORDS_FOLDER)
  return disk
}
