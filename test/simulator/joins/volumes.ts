import { encodeEnvelope } from '../../../src/metadata-node/consensus/message-codec.ts'
import type { Configuration } from '../../../src/metadata-node/raft/voters.ts'
import type { Machine } from '../cluster/machine.ts'
import { excused } from '../excuses.ts'
import type { FaultParts, MachineFaults } from '../nemesis/machine-faults.ts'
import type { Drive } from '../world/drive.ts'

/** Loses volumes, mounts old ones again, and runs nodes in wrong places. It leaves the cluster a majority, or gives it back. */
export class VolumeFaults {
  readonly #parts: FaultParts
  readonly #machines: MachineFaults
  readonly #unmounted = new Map<Machine, Drive>()
  #isOver = false

  constructor(parts: FaultParts, machines: MachineFaults) {
    this.#parts = parts
    this.#machines = machines
  }

  /** True while most disks are away. */
  get isMajorityWiped(): boolean {
    return this.#unmounted.size > 0
  }

  /** Returns whether these machines can be spared, whichever learners a controller makes voters, in these configurations too. */
  canSpare(without: readonly Machine[], also: readonly Configuration[] = []): boolean {
    const { cluster } = this.#parts
    const configurations = [...cluster.members.possible(), ...also].flatMap(withPromotions)
    return !excused('majority-spared', !cluster.canSpare(without, configurations))
  }

  /** The old disk may return at any step of its replacement, or never. */
  lose(machine: Machine): void {
    const { chance, cluster, coverage } = this.#parts
    const old = machine.drive
    if (this.isMajorityWiped || !this.canSpare([machine])) return
    coverage.add('disksLost')
    this.mount(machine, null)
    const afterMs =
      cluster.plan.replaceDelayMs! +
      chance.exponential(chance.pick([0.5, 3, 20]) * cluster.plan.raft.electionTimeoutMs)
    if (chance.happens(0.7)) cluster.timeline.after(afterMs, () => this.bringBack(machine, old))
  }

  bringBack(machine: Machine, drive: Drive): void {
    if (this.#isOver || this.isMajorityWiped || machine.drive === drive || !this.canSpare([machine])) return
    this.#parts.coverage.add('oldDisksBack')
    this.mount(machine, drive)
  }

  /** Starts all machines, or all but one voter, on empty disks for a while. */
  wipeMajority(ms: number): void {
    const { chance, cluster, coverage } = this.#parts
    const possible = cluster.members.possible()
    if (this.isMajorityWiped || possible.some(({ voters }) => voters.length < 2)) return
    const sure = cluster.inService.filter(({ drive }) =>
      possible.every(({ voters }) => voters.some(({ uuid }) => uuid === drive.uuid)),
    )
    const survivor = sure.length > 0 && chance.happens(0.7) ? chance.pick(sure) : null
    coverage.add('majoritiesWiped')
    for (const machine of cluster.inService.filter(one => one !== survivor)) {
      this.#unmounted.set(machine, machine.drive)
      this.mount(machine, null, survivor === null)
    }
    cluster.timeline.after(ms, () => this.#remount())
  }

  #remount(): void {
    for (const [machine, drive] of this.#unmounted) this.mount(machine, drive)
    this.#unmounted.clear()
  }

  /** Lets an empty node with the id of `machine` ask all others for a while. It is at another address, so it hears no reply. */
  impersonate({ id: from }: Machine, ms: number): void {
    const { chance, cluster, coverage } = this.#parts
    const { timeline, network, plan } = cluster
    const sender = {
      from,
      clusterId: null,
      recoveryEpoch: null,
      fromUuid: `impostor-${chance.uuid()}`,
      toUuid: null,
    }
    coverage.add('impostors')
    for (let at = 0; at < ms; at += plan.raft.electionTimeoutMs)
      timeline.after(at, () => {
        for (const process of cluster.processes.filter(({ nodeId, listens }) => nodeId !== from && listens)) {
          const message = {
            type: 'joinRequest',
            host: 'elsewhere',
            port: 1,
            wasVoter: false,
            ticket: chance.between(0, 3),
          } as const
          if (!this.#isOver)
            network.deliver(from, process, encodeEnvelope({ ...sender, to: process.nodeId, message })!)
        }
      })
  }

  /** Restarts a machine on a drive; null: on an empty one. */
  mount(machine: Machine, drive: Drive | null, holdsRecords = false): void {
    const { cluster, chance, trace } = this.#parts
    if (chance.happens(0.5)) cluster.kill(machine)
    else cluster.losePower(machine)
    if (drive === null) cluster.wipe(machine)
    else machine.insert(drive)
    // An empty first server whose list is out of date knows of no cluster. Only its records are sure to keep it from founding one.
    const isOutdated = machine.voters!.length < cluster.inService.length
    machine.holdsRecords = holdsRecords || (machine.id === 1 && isOutdated) || chance.happens(0.3)
    trace.note(machine.id, 'mount', () => machine.drive.uuid)
    this.#machines.startLater(machine, chance.exponential(cluster.plan.raft.electionTimeoutMs))
  }

  stop(): void {
    this.#isOver = true
    this.#remount()
  }
}

/** Returns the configuration, and all that it becomes when learners are made voters. */
function withPromotions(configuration: Configuration): Configuration[] {
  const all = [configuration]
  for (const learner of configuration.learners)
    all.push(
      ...all.map(one => ({ ...one, voters: [...one.voters.filter(({ id }) => id !== learner.id), learner] })),
    )
  return all
}
