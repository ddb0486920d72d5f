import type { Chance } from '../../harness/chance.ts'
import { excused } from '../excuses.ts'
import type { Trace } from '../trace.ts'
import { FREE_BYTES_MIN } from './assembly-options.ts'
import { type BrokerMachine, RECORDS_FOLDER } from './broker-machine.ts'
import type { BrokerCoverage } from './coverage.ts'
import {
  damageCheckpoint,
  damageIndex,
  damageJournal,
  damageRecords,
  failedCall,
  full,
  none,
} from './disk-faults.ts'
import type { DiskFaultKind } from './fault-kinds.ts'
import type { BrokerWorld } from './world.ts'

export type DiskNemesisParts = {
  readonly world: BrokerWorld
  readonly chance: Chance
  readonly coverage: BrokerCoverage
  readonly trace: Trace
  /** Tells whether all replicas are in sync and all brokers are there. */
  readonly allInSync: () => boolean
  /** Tells whether other brokers have all committed records that this one has. */
  readonly isCopied: (machine: BrokerMachine) => boolean
  /** Tries a strike again until it returns true, or gives up after a while. */
  readonly when: (struck: () => boolean, gaveUp: () => void) => void
  /** Cuts the power of a machine, for `ms`. */
  readonly losePower: (machine: BrokerMachine, ms: number) => void
}

/** A node takes a write for stuck after 10 s. */
const HANGS_MS = 10_000

/** Breaks the disks of storage nodes. It spares one whole copy of each committed record. */
export class DiskNemesis {
  readonly #parts: DiskNemesisParts
  /** The one machine whose disk has damaged records. */
  #damaged: BrokerMachine | null = null

  constructor(parts: DiskNemesisParts) {
    this.#parts = parts
  }

  strike(kind: DiskFaultKind, machine: BrokerMachine, ms: number): void {
    const { world, chance, when, isCopied } = this.#parts
    switch (kind) {
      case 'failedCall':
        machine.diskFault = failedCall(chance)
        return
      case 'fullDisk':
        return this.#fill(machine, ms)
      case 'lowDisk':
        return this.#takeReserve(machine, ms)
      case 'badReads':
        return this.#spoilReads(machine, ms)
      case 'damagedRecords':
        if (excused('damage-held-back', !world.plan.careful)) return
        return when(
          () => this.isSpared(machine) && this.#damageRecords(machine),
          () => excused('damage-held-back', !this.isSpared(machine) || !isCopied(machine)),
        )
      case 'damagedJournal':
        return when(
          () => this.#damageJournal(machine, ms),
          () => excused('damage-held-back'),
        )
      case 'damagedCheckpoint':
        return this.#damageCheckpoint(machine, ms)
      case 'stuckDisk':
        return this.#stick(machine, ms)
    }
  }

  /** Tells whether all other disks are free of damage. */
  isSpared(machine: BrokerMachine): boolean {
    return this.#damaged === null || this.#damaged === machine
  }

  /** Damages records on some disk, while nothing else happens. */
  damageAtRest(): void {
    const { world, chance } = this.#parts
    this.#damageRecords(this.#damaged ?? chance.pick(world.machines))
  }

  /** Ends the faults that pass. Damage stays. */
  mend(machine: BrokerMachine): void {
    machine.diskFault = none
    machine.diskStuckUntil = 0
    machine.readsBadlyUntil = 0
    machine.disk.free = Number.POSITIVE_INFINITY
  }

  /** Does nothing, and returns false, if other replicas could not give back what is damaged. */
  #damageRecords(machine: BrokerMachine): boolean {
    const { world, coverage, trace, chance, isCopied } = this.#parts
    if (!isCopied(machine)) return false
    const path = damageRecords(machine, RECORDS_FOLDER, log => world.committedEnd(log), chance)
    if (path === null) return false

    this.#damaged = machine
    machine.isDamaged = true
    coverage.add('recordsDamaged')
    trace.note(machine.id, 'damage', () => path)
    return true
  }

  /** The power fails, and the journal is damaged. Does nothing, and returns false, if other replicas could not give back what is lost. */
  #damageJournal(machine: BrokerMachine, ms: number): boolean {
    const { world, coverage, trace, chance, allInSync, losePower } = this.#parts
    if (!world.plan.careful || !this.isSpared(machine) || !allInSync()) return false

    losePower(machine, ms)
    const place = damageJournal(machine, RECORDS_FOLDER, chance)
    if (place === null) return true

    machine.isJournalDamaged = true
    machine.isDamaged = true
    machine.isWhole = false
    coverage.add('journalsDamaged')
    trace.note(machine.id, 'damage', () => place)
    return true
  }

  #damageCheckpoint(machine: BrokerMachine, ms: number): void {
    const { coverage, chance, losePower } = this.#parts
    losePower(machine, ms)
    if (damageCheckpoint(machine.disk, RECORDS_FOLDER, chance)) coverage.add('checkpointsDamaged')
    // A fault that waits for the node's next call must not strike the removal of an index here.
    const waiting = machine.diskFault
    machine.diskFault = none
    for (let i = 0; i < 8 && !machine.isDamaged; i++)
      if (damageIndex(machine.disk, RECORDS_FOLDER, chance)) coverage.add('indexesDamaged')
    machine.diskFault = waiting
  }

  /** Some reads of segments fail or give wrong bytes, for a while. The bytes on the disk stay whole. */
  #spoilReads(machine: BrokerMachine, ms: number): void {
    const { world, coverage } = this.#parts
    coverage.add('brokerReadsSpoilt')
    machine.isDamaged = true
    machine.readsBadlyUntil = world.cluster.timeline.now + ms
  }

  /** Lasts long enough for the node to notice it, and to let others lead. */
  #stick(machine: BrokerMachine, ms: number): void {
    const { world, coverage } = this.#parts
    coverage.add('brokerDisksStuck')
    machine.diskStuckUntil = world.cluster.timeline.now + HANGS_MS + ms
  }

  /** Another program takes all space at once, so that the node has no warning. */
  #fill(machine: BrokerMachine, ms: number): void {
    const { world, coverage } = this.#parts
    coverage.add('brokerDisksFull')
    machine.diskFault = full
    world.cluster.timeline.after(ms, () => {
      if (machine.diskFault === full) machine.diskFault = none
    })
  }

  /** Leaves so little space that the node refuses clients, or copies nothing from its leaders either. */
  #takeReserve({ disk }: BrokerMachine, ms: number): void {
    const { world, coverage, chance } = this.#parts
    coverage.add('brokerDisksLow')
    disk.free = chance.pick([0, FREE_BYTES_MIN])
    world.cluster.timeline.after(ms, () => {
      disk.free = Number.POSITIVE_INFINITY
    })
  }
}
