import type { TopicPartition } from '../../../src/shared/metadata/image.ts'
import { originalReplicas } from '../../../src/shared/metadata/reassignment.ts'
import type { Partition } from '../../../src/shared/metadata/table/partition-table.ts'
import { excused } from '../excuses.ts'
import { Cuts, type Way } from '../nemesis/cuts.ts'
import { ProcessLife } from '../world/process-life.ts'
import type { BrokerMachine } from './broker-machine.ts'
import { DiskNemesis, type DiskNemesisParts } from './disk-nemesis.ts'
import type { BrokerFaultKind } from './fault-kinds.ts'
import type { Operator } from './operator.ts'

export type BrokerNemesisParts = Omit<DiskNemesisParts, 'when' | 'losePower'> & {
  /** The operator who begins and cancels moves. */
  readonly moves: Pick<Operator, 'beginMove' | 'cancelMove' | 'throttle'>
  /** Kills the current controller too, for `ms`. */
  readonly strikeController: (ms: number) => void
}

const FLICKER_MS_MAX = 80
/** Longer than every delay of a run: tombstones and markers go, transactions time out, and replicas are replaced. */
const ABSENCE_MS = 11_000
const STILL_MS = 8_000
const ROLL_STEP_MS = 3_000
const ROLL_LOOK_MS = 50
const MOMENT_WAIT_MS = 2_000
const MOMENT_LOOK_MS = 2

/** Breaks storage nodes and their cables, and mends them a while later. */
export class BrokerNemesis {
  readonly #parts: BrokerNemesisParts
  #stopped = false
  readonly #cuts = new Cuts()
  #disksLost = 0
  #stillUntil = 0
  #rollsUntil = 0
  readonly disks: DiskNemesis

  constructor(parts: BrokerNemesisParts) {
    this.#parts = parts
    this.disks = new DiskNemesis({
      ...parts,
      when: (struck, gaveUp) => this.#when(struck, gaveUp),
      losePower: (machine, ms) => this.#losePower([machine], ms),
    })
  }

  /** Starts all storage nodes at about the same time. */
  boot(): void {
    for (const machine of this.#parts.world.machines)
      this.#startLater(machine, this.#parts.chance.between(0, 100))
  }

  start(): void {
    const { world, chance } = this.#parts
    const { faults, faultEveryMs, outageMs, lossPercent } = world.plan
    world.lossPercent = lossPercent
    world.cluster.timeline.after(chance.exponential(faultEveryMs), () => {
      if (this.#stopped) return
      this.#strike(chance.pick(faults), chance.pick(world.machines), chance.exponential(outageMs))
      this.start()
    })
  }

  #strike(kind: BrokerFaultKind, machine: BrokerMachine, ms: number): void {
    const { world, coverage, trace, chance } = this.#parts
    if (kind === 'lostDisk' && !this.#mayLoseDisk(machine)) return
    trace.note(machine.id, 'strike', () => `${kind} for ${ms.toFixed(0)} ms`)
    switch (kind) {
      case 'kill':
        return this.#kill(machine, ms)
      case 'flicker':
        // The node is back before the others have reacted to its death, or just as they do.
        if (chance.happens(0.5)) this.#delayCommits()
        return this.#kill(machine, chance.between(1, FLICKER_MS_MAX))
      case 'powerFailure':
        return this.#losePower([machine], ms)
      case 'rackOutage':
        coverage.add('rackOutages')
        return this.#losePower(this.#rackOf(machine), ms)
      case 'blackout':
        return this.#blackout(machine, ms)
      case 'pause':
        coverage.add('brokerPauses')
        return world.pause(machine, ms)
      case 'stillFollower':
        return this.#standStill()
      case 'rollingRestart':
        return this.#roll()
      case 'cleanStop':
        return world.stop(machine, () => {
          trace.note(machine.id, 'stopped', () => 'cleanly')
          this.#startLater(machine, ms)
        })
      case 'stopTwice':
        return this.#stopTwice(machine, ms)
      case 'lostDisk':
        return this.#loseDisk(machine, ms)
      case 'longAbsence':
        if (
          world.machines.some(({ downUntil }) => downUntil > world.cluster.timeline.now + world.plan.outageMs)
        )
          return
        coverage.add('longAbsences')
        return this.#kill(machine, ABSENCE_MS + ms)
      case 'lateRegistration':
        return this.#registerLate(machine, ms)
      case 'missingVolume':
        return this.#unmount(world.plan.careful || chance.happens(0.7) ? [machine] : world.machines, ms)
      case 'cutFromController':
        return this.#cut(this.#between([machine.id], [world.controller?.nodeId ?? 1]), ms)
      case 'cutFromMetadata':
        return this.#cut(this.#between([machine.id], world.cluster.ids), ms)
      case 'cutFromBrokers':
        return this.#cut(this.#between([machine.id], this.#others(machine)), ms)
      case 'cutFromCluster':
        // Clients still reach it.
        coverage.add('brokersCutOff')
        return this.#cut(
          this.#between([machine.id], [...world.cluster.ids, ...this.#others(machine)]),
          2 * ms,
        )
      case 'cutOneWay':
        return this.#cut(this.#oneWay(machine), ms)
      case 'slow':
        return this.#slow(machine, ms)
      case 'controllerToo':
        coverage.add('controllerAndBrokerLost')
        this.#kill(machine, ms)
        world.cluster.timeline.after(chance.exponential(300), () => {
          if (!this.#stopped) this.#parts.strikeController(ms)
        })
        return
      case 'strandProposer':
        return this.#strandProposer(machine, ms)
      case 'overtakeProposal':
        return this.#overtakeProposal(machine, ms)
      case 'strikeMove':
        return this.#strikeMove(ms)
      default:
        return this.disks.strike(kind, machine, ms)
    }
  }

  // Processes.

  #rackOf({ rack }: BrokerMachine): BrokerMachine[] {
    return this.#parts.world.machines.filter(machine => machine.rack === rack)
  }

  #kill(machine: BrokerMachine, ms: number): void {
    if (machine.process === null) return
    this.#parts.coverage.add('brokerKills')
    this.#parts.world.kill(machine)
    this.#startLater(machine, ms)
  }

  /** Pauses the broker that leads least, for longer than a write waits for its commit. */
  #standStill(): void {
    const { world, coverage } = this.#parts
    const { now } = world.cluster.timeline
    if (now < this.#stillUntil) return
    this.#stillUntil = now + STILL_MS
    const led = ({ process }: BrokerMachine): number =>
      process?.replicas.filter(({ isLeader }) => isLeader).length ?? Number.POSITIVE_INFINITY
    coverage.add('followersStill')
    world.pause(world.machines.toSorted((a, b) => led(a) - led(b))[0]!, STILL_MS)
  }

  /** Stops and starts one broker after the other, as an upgrade does. Each waits for full ISRs, but not for long. */
  #roll(): void {
    const { world, coverage, allInSync, chance } = this.#parts
    const { timeline } = world.cluster
    if (timeline.now < this.#rollsUntil) return
    this.#rollsUntil = timeline.now + world.machines.length * ROLL_STEP_MS
    const step = ([machine, ...rest]: readonly BrokerMachine[]): void => {
      if (this.#stopped) return
      if (machine === undefined) return coverage.add('rollingRestarts')
      const patience = timeline.now + ROLL_STEP_MS
      const before = machine.process
      world.stop(machine, () => this.#startLater(machine, chance.between(1, FLICKER_MS_MAX)))
      const wait = (): void => {
        if (timeline.now > patience || (machine.process !== before && allInSync())) step(rest)
        else timeline.after(ROLL_LOOK_MS, wait)
      }
      wait()
    }
    step(world.machines)
  }

  /** Stops the node, starts it, and stops it again while it cannot reach a controller, or cannot hear its answers. */
  #stopTwice(machine: BrokerMachine, ms: number): void {
    const { world, coverage, chance } = this.#parts
    const { timeline, ids } = world.cluster
    const answersOnly = ids.map((id): Way => [id, machine.id])
    world.stop(machine, () => {
      this.#cut(chance.happens(0.8) ? answersOnly : this.#between([machine.id], ids), ms)
      this.#startLater(machine, ms * 0.2)
      timeline.after(ms * (0.2 + 0.6 * chance.fraction()), () => {
        if (this.#stopped || machine.process === null) return
        coverage.add('stoppedTwice')
        world.stop(machine, () => this.#startLater(machine, ms))
      })
    })
  }

  /** Kills the node. While it is away, a registration of an earlier process arrives once more. */
  #registerLate(machine: BrokerMachine, ms: number): void {
    const { world, coverage, chance } = this.#parts
    if (machine.registrations.length === 0) return
    const request = chance.pick(machine.registrations)
    this.#kill(machine, ms)
    world.cluster.timeline.after(ms * chance.fraction(), () => {
      if (world.controller === null) return
      coverage.add('registrationsLate')
      const nobody = { nodeId: machine.id, life: new ProcessLife() }
      world.wire.call(nobody, world.controller.nodeId, request, MOMENT_WAIT_MS).catch(() => {})
    })
  }

  /** Slows down commits, so that a broker's request meets a decision about the same broker. */
  #delayCommits(): void {
    const { world, coverage, chance } = this.#parts
    const { cluster } = world
    coverage.add('commitsDelayed')
    const ms = chance.pick([10, 30, 60])
    const drives = cluster.machines.map(({ drive }) => drive).filter(({ slowMs }) => slowMs === 0)
    for (const drive of drives) drive.slowMs = ms
    cluster.timeline.after(8 * ms, () => {
      for (const drive of drives) drive.slowMs = 0
    })
  }

  #losePower(machines: readonly BrokerMachine[], ms: number): void {
    const { world, coverage, trace } = this.#parts
    for (const machine of machines) {
      world.losePower(machine)
      coverage.add('brokerPowerFailures')
      trace.note(machine.id, 'power', () => 'fails')
      this.#startLater(machine, ms)
    }
  }

  /** All machines lose power at once, and come back one after the other. One of them may lose its disk, too. */
  #blackout(victim: BrokerMachine, ms: number): void {
    const { world, coverage, chance } = this.#parts
    coverage.add('blackouts')
    if (this.#mayLoseDisk(victim)) this.#loseDisk(victim, chance.exponential(ms))
    for (const machine of world.machines) this.#losePower([machine], chance.exponential(ms))
  }

  /** Only a lost disk loses records. A careful run has none while a replica is out of sync. */
  #mayLoseDisk(machine: BrokerMachine): boolean {
    const { world, allInSync } = this.#parts
    return !excused('last-copy-spared', world.plan.careful && !(this.disks.isSpared(machine) && allInSync()))
  }

  /** Loses the disk. Every other time an old copy of it is put back, if there is one. */
  #loseDisk(machine: BrokerMachine, ms: number): void {
    const { world, coverage } = this.#parts
    world.losePower(machine)
    this.#disksLost += 1
    const isPutBack = this.#disksLost % 2 === 0 && machine.putBackDisk()
    coverage.add(isPutBack ? 'brokerDisksPutBack' : 'brokerDisksLost')
    if (!isPutBack) machine.loseDisk()
    this.#startLater(machine, ms)
  }

  /** Machines start without their volumes. A while later they start again, with them. */
  #unmount(machines: readonly BrokerMachine[], ms: number): void {
    const { world, coverage, chance } = this.#parts
    for (const machine of machines.filter(one => !one.lacksVolume && this.#mayLoseDisk(one))) {
      coverage.add('volumesUnmounted')
      this.#losePower([machine], chance.exponential(ms / 4))
      machine.unmount()
      world.cluster.timeline.after(ms + chance.exponential(ms), () => {
        // What was written meanwhile is lost with that.
        if (this.#stopped || !this.#mayLoseDisk(machine)) return
        this.#losePower([machine], chance.exponential(ms / 4))
        machine.mount()
        this.#parts.trace.note(machine.id, 'volume', () => 'is back')
      })
    }
  }

  /** Ends a process whose disk has failed. The next one finds a disk that works. */
  diskFailed(machine: BrokerMachine): void {
    const { world, coverage, trace, chance } = this.#parts
    coverage.add('brokerDisksFailed')
    trace.note(machine.id, 'disk', () => 'fails')
    world.kill(machine)
    this.#startLater(machine, chance.exponential(world.plan.outageMs))
  }

  #startLater(machine: BrokerMachine, ms: number): void {
    const { timeline } = this.#parts.world.cluster
    machine.downUntil = Math.max(machine.downUntil, timeline.now + ms)
    timeline.at(timeline.now + ms, () => this.#boot(machine))
  }

  #boot(machine: BrokerMachine): void {
    const { world, trace } = this.#parts
    if (machine.process !== null || machine.downUntil > world.cluster.timeline.now) return
    trace.note(machine.id, 'start', () => `with ${machine.logs.size} logs`)
    world.start(machine)
  }

  // Cables.

  #others({ id }: BrokerMachine): number[] {
    return this.#parts.world.machines.filter(machine => machine.id !== id).map(machine => machine.id)
  }

  #between(some: readonly number[], others: readonly number[]): Way[] {
    return some.flatMap(a =>
      others.flatMap((b): Way[] => [
        [a, b],
        [b, a],
      ]),
    )
  }

  #oneWay(machine: BrokerMachine): Way[] {
    const { chance, world } = this.#parts
    const others = chance.pick([this.#others(machine), world.cluster.ids])
    return chance.happens(0.5)
      ? others.map((id): Way => [machine.id, id])
      : others.map((id): Way => [id, machine.id])
  }

  #cut(ways: readonly Way[], ms: number): void {
    const { world, coverage } = this.#parts
    coverage.add('brokerCuts')
    for (const [from, to] of ways) world.wire.links.cut(from, to)
    this.#cuts.add(ways)
    world.cluster.timeline.after(ms, () => this.#mend(ways))
  }

  #mend(ways: readonly Way[]): void {
    for (const way of this.#cuts.remove(ways) ?? []) this.#parts.world.wire.links.mend(...way)
  }

  /**
   * Cuts off a leader that has just proposed an ISR: it hears neither the answer nor what the metadata says of it. Later
   * it may die. Then a member that came in without its knowledge may lead.
   */
  #strandProposer(machine: BrokerMachine, ms: number): void {
    const { world, coverage, chance } = this.#parts
    const { timeline } = world.cluster
    this.#delayCommits()
    this.#whenProposing(machine, () => {
      coverage.add('proposersStranded')
      this.#cut(
        world.cluster.ids.map((id): Way => [id, machine.id]),
        ms,
      )
      if (!chance.happens(0.5)) return
      timeline.after(ms, () => {
        if (!this.#stopped) this.#kill(machine, ms)
      })
    })
  }

  /** Slows down the proposal of a leader. A member of the proposed ISR loses power, starts and registers in less time. */
  #overtakeProposal(machine: BrokerMachine, ms: number): void {
    const { world, coverage, chance } = this.#parts
    this.#slow(machine, ms)
    this.#whenProposing(machine, members => {
      const others = world.machines.filter(({ id }) => id !== machine.id && members.includes(id))
      if (others.length === 0) return
      coverage.add('proposalsOvertaken')
      this.#losePower([chance.pick(others)], chance.between(1, FLICKER_MS_MAX))
    })
  }

  /** Calls `then` once the broker proposes an ISR, with the members of one such ISR. */
  #whenProposing(machine: BrokerMachine, then: (members: readonly number[]) => void): void {
    this.#when(() => {
      const held = machine.process?.replicas ?? []
      const proposed = held.find(({ replica }) => replica.proposal !== null)
      if (proposed !== undefined) then(proposed.replica.proposal!.members.map(({ brokerId }) => brokerId))
      return proposed !== undefined
    })
  }

  /** Tries again until it has struck, or gives up after a while. */
  #when(struck: () => boolean, gaveUp?: () => void): void {
    const { timeline } = this.#parts.world.cluster
    const patience = timeline.now + MOMENT_WAIT_MS
    const look = (): void => {
      if (this.#stopped || timeline.now > patience) gaveUp?.()
      else if (!struck()) timeline.after(MOMENT_LOOK_MS, look)
    }
    look()
  }

  /** Kills the original replicas of a move once one of its new replicas is in sync. Then cancels the move. */
  #strikeMove(ms: number): void {
    const { world, coverage, moves: operator } = this.#parts
    void operator.throttle(null).then(() => operator.beginMove())
    this.#when(() => {
      const found = this.#moves().find(({ partition }) => newInSync(partition) !== 0)
      if (found === undefined) return false
      coverage.add('movesStruck')
      const before = originalReplicas(found.partition)
      for (const machine of world.machines.filter(({ id }) => before.includes(id))) this.#kill(machine, ms)
      this.#cancelWhenLost(found)
      return true
    })
  }

  /** Cancels the move once only its added replicas are in sync. */
  #cancelWhenLost({ topic, partition: { id } }: TopicPartition): void {
    this.#when(() => {
      const move = this.#moves().find(
        ({ topic: { name }, partition }) => name === topic.name && partition.id === id,
      )
      const isLost = move !== undefined && move.partition.isr === newInSync(move.partition)
      if (isLost) void this.#parts.moves.cancelMove(topic.name, id)
      return isLost
    })
  }

  #moves(): readonly TopicPartition[] {
    return this.#parts.world.controller?.process.node?.metadata.image.reassignments() ?? []
  }

  #slow({ id }: BrokerMachine, ms: number): void {
    const { world, coverage, chance } = this.#parts
    coverage.add('brokersSlowed')
    const meanMs = chance.pick([20, 100, 400])
    this.#setSlow(id, meanMs)
    world.cluster.timeline.after(ms, () => this.#setSlow(id, 0))
  }

  #setSlow(id: number, ms: number): void {
    const { machines, cluster, wire } = this.#parts.world
    for (const other of [...machines.map(machine => machine.id), ...cluster.ids]) {
      wire.links.slow(id, other, ms)
      wire.links.slow(other, id, ms)
    }
  }

  /** Mends everything, and starts every storage node that is down. */
  stop(): void {
    this.#stopped = true
    const { world } = this.#parts
    world.lossPercent = 0
    for (const cut of this.#cuts.all) this.#mend(cut)
    for (const machine of world.machines) {
      this.#setSlow(machine.id, 0)
      this.disks.mend(machine)
      machine.downUntil = world.cluster.timeline.now
      this.#boot(machine)
    }
  }
}

function newInSync({ isr, reassignment }: Partition): number {
  return isr & reassignment!.adding
}
