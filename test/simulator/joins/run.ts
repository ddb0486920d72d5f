import type { Configuration } from '../../../src/metadata-node/raft/voters.ts'
import type { Chance } from '../../harness/chance.ts'
import { Liveness } from '../liveness.ts'
import type { FaultKind } from '../nemesis/faults.ts'
import { drawPlan, type Plan } from '../plan.ts'
import { Run, type RunOptions, type RunResult, resultOf } from '../run.ts'
import type { Witness, WitnessParts } from '../witness.ts'
import { JoinJudge } from './judge.ts'
import { Keeper } from './keeper.ts'
import { VolumeFaults } from './volumes.ts'

/** This scenario changes disks and members itself. */
const OWN_FAULTS: readonly FaultKind[] = ['wipe', 'rot', 'changeMembers']
const CUTS: readonly FaultKind[] = ['cutOneWay', 'cutSymmetric', 'isolate', 'bridge']
const DEEDS = [
  'lose',
  'lose',
  'lose',
  'lose',
  'bringBack',
  'wipeMajority',
  'impersonate',
  'grow',
  'toggle',
  'toggle',
] as const
const MEND_MS = 60_000

/** Runs one seed with metadata nodes that join by themselves. */
export function runJoinsSeed(options: RunOptions): Promise<RunResult> {
  return resultOf(new JoinsRun(options), options.seed)
}

/** Disks are lost and return, and the quorum grows, while the network is cut. In the end all servers must vote, without a command. */
class JoinsRun extends Run {
  readonly #volumes: VolumeFaults
  readonly keeper: Keeper
  #isOver = false

  constructor(options: RunOptions) {
    super(options)
    const { cluster, coverage, trace, nemesis, workload, plan } = this
    const parts = { cluster, coverage, trace, chance: this.chance.fork() }
    this.#volumes = new VolumeFaults(parts, nemesis.machines)
    this.keeper = new Keeper({
      ...parts,
      machines: nemesis.machines,
      volumes: this.#volumes,
      leader: () => workload.leader(),
    })
    for (const machine of cluster.machines) machine.voters = cluster.ids.slice(0, plan.voters)
  }

  protected override drawPlan(chance: Chance, { nodes }: RunOptions): Plan {
    const plan = drawPlan(chance, nodes ?? chance.pick([1, 3, 3, 3, 5]))
    const size = plan.voters + chance.pick(plan.voters === 1 ? [2, 4] : plan.voters === 3 ? [0, 2] : [0])
    return {
      ...plan,
      clocks: Array.from({ length: size }, (_, i) => plan.clocks[i % plan.clocks.length]!),
      faults: [...plan.faults.filter(kind => !OWN_FAULTS.includes(kind)), chance.pick(CUTS)],
      faultEveryMs: 2 * plan.faultEveryMs,
      foundInPeace: true,
      replaceDelayMs: plan.raft.electionTimeoutMs * chance.pick([1.5, 3, 6]),
    }
  }

  protected override newWitness(parts: WitnessParts): Witness {
    return new JoinJudge({
      ...parts,
      membersChange: true,
      cluster: () => this.cluster,
      wasAskedFor: uuid => this.keeper.wasAskedFor(uuid),
      setAside: machine => this.#volumes.mount(machine, null),
      elected: process => {
        parts.elected(process)
        if (hasTwoDisks(process.node!.consensus.configuration!)) this.coverage.add('electedWithTwoDisks')
      },
      reconfigured: (before, after, leader) => {
        parts.reconfigured(before, after, leader)
        const list = this.cluster.machine(leader).voters!
        if (after.learners.some(({ id }) => !list.includes(id))) this.coverage.add('grownUnderOldList')
        // The few moments in which a node has two disks are the ones that matter.
        if (hasTwoDisks(after) && !this.#isOver && this.chance.happens(0.4)) this.#disturbSwap(after, leader)
      },
    })
  }

  protected override async phases(): Promise<void> {
    const { timeline, plan, chance, keeper, workload, nemesis, coverage } = this
    await this.found()
    workload.start()
    nemesis.start()
    keeper.attend()
    timeline.after(chance.happens(0.8) ? 0 : chance.fraction() * plan.chaosMs, () => {
      keeper.upgrades = true
    })
    this.#actLater()
    await this.advance(timeline.now + plan.chaosMs)

    this.#isOver = true
    workload.stopped = true
    this.#volumes.stop()
    nemesis.stop([])
    // Changes that were under way, and restarts for a new list, come through first.
    await this.advance(timeline.now + 20 * plan.raft.electionTimeoutMs)
    await this.until(
      () => this.#isMended(),
      MEND_MS,
      'all servers vote on the disks that they have, except removed ones',
    )
    if (keeper.wanted.length < this.cluster.inService.length) coverage.add('removedStayedOut')
    await new Liveness(this).play()
    this.checkHistory()
  }

  #actLater(): void {
    const { timeline, plan, chance, cluster } = this
    timeline.after(chance.exponential(5 * plan.raft.electionTimeoutMs), () => {
      if (this.#isOver) return
      const machine = chance.pick(cluster.inService)
      const ms = chance.exponential(2 * plan.replaceDelayMs!)
      const deeds = {
        lose: () => this.#volumes.lose(machine),
        bringBack: () => this.#volumes.bringBack(machine, chance.pick(machine.drives)),
        wipeMajority: () => chance.happens(0.5) && this.#volumes.wipeMajority(ms),
        impersonate: () => this.#volumes.impersonate(machine, 2 * ms),
        grow: () => this.keeper.grow(),
        toggle: () => this.keeper.toggle(machine),
      }
      deeds[chance.pick(DEEDS)]()
      this.#actLater()
    })
  }

  /** Brings the old disk back, or kills the leader, or both. */
  #disturbSwap({ voters, outgoing, learners }: Configuration, leader: number): void {
    const { chance, cluster, timeline, plan, nemesis } = this
    const old = (outgoing ?? voters).find(({ id, uuid }) =>
      [...voters, ...learners].some(one => one.id === id && one.uuid !== uuid),
    )!
    timeline.after(chance.exponential(2 * plan.latency.meanMs), () => {
      if (chance.happens(0.6)) this.#volumes.bringBack(cluster.machine(old.id), cluster.driveOf(old.uuid)!)
      if (chance.happens(0.6))
        nemesis.machines.strike('kill', cluster.machine(leader), plan.raft.electionTimeoutMs)
    })
  }

  #isMended(): boolean {
    const { voters, outgoing, learners } = this.cluster.members.committed!
    const wanted = this.keeper.wanted.map(({ drive }) => drive.uuid)
    return (
      outgoing === null && learners.length === 0 && voters.map(({ uuid }) => uuid).join() === wanted.join()
    )
  }
}

function hasTwoDisks({ voters, outgoing, learners }: Configuration): boolean {
  return voters.some(({ id, uuid }) =>
    [...(outgoing ?? []), ...learners].some(one => one.id === id && one.uuid !== uuid),
  )
}
