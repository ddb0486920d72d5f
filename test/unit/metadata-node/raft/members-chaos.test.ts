import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../../src/metadata-node/raft/entry.ts'
import type { MemberChange } from '../../../../src/metadata-node/raft/input.ts'
import { Chance } from '../../../harness/chance.ts'
import { assertHappened, ChaosRun, runSeeds, SEED, traced } from './chaos-run.ts'
import { NO_FAULTS } from './faults.ts'
import { diskOf, type Node } from './node.ts'

/**
 * Random runs with every kind of fault at once, in which the members change all the time. The cluster grows from one voter
 * to seven and shrinks again, or members are replaced at random. Removed nodes come back, on their old disk or on an empty
 * one. Replay one run:
 *
 *     SEED=17 node --test test/unit/metadata-node/raft/members-chaos.test.ts
 */
const RUNS = Number(process.env.RUNS ?? 20)
/** Time after the last fault in which the last delayed message arrives, including messages of nodes that still know a replaced disk. */
const MENDED_MS = 2000
const SETTLED_MS = 8000

const GROWN_AND_SHRUNK = [
  [1],
  [1, 2, 3],
  [1, 2, 3, 4, 5],
  [1, 2, 3, 4, 5, 6, 7],
  [3, 4, 5, 6, 7],
  [5, 6, 7],
  [6],
]

/** Least number of times that each of these happens per run, on average: less than two thirds of the lowest average in many batches of other seeds. */
const LEAST = {
  elections: 8,
  commits: 60,
  changes: 2,
  changesCut: 0.8,
  jointElections: 0.6,
  abdications: 0.2,
  installs: 1.5,
  handOvers: 0.5,
  readsAnswered: 15,
}
/** The same for runs in which nodes come back, on their old disks or on empty ones. */
const LEAST_REPLACED = { ...LEAST, returns: 1, wipes: 1 }

const SHAPES: Record<
  number,
  [string, (chance: Chance) => { size: number; next: (step: number) => NodeId[] }]
> = {
  1: [
    'grown from one voter to seven and shrunk to one',
    () => ({ size: 1, next: step => GROWN_AND_SHRUNK[Math.min(step, GROWN_AND_SHRUNK.length - 1)]! }),
  ],
  2: [
    'replaced at random',
    chance => ({ size: 3, next: () => someOf(chance, [1, 2, 3, 4, 5], chance.pick([1, 2, 3, 3, 4])) }),
  ],
}

for (const [digit, [name, shape]] of Object.entries(SHAPES)) {
  const seeds = Array.from({ length: RUNS }, (_, i) => i * 10 + Number(digit))
  if (SEED !== null && SEED % 10 !== Number(digit)) continue
  test(`members that are ${name} stay safe under all faults, and serve when they end (I9, I16)`, () => {
    const seen = runSeeds('members-chaos.test.ts', SEED === null ? seeds : [SEED], (seed, print) => {
      const { size, next } = shape(new Chance(seed))
      const run = new MembersRun(seed, size, next)
      return traced(run, print, () => run.live())
    })
    if (SEED === null && RUNS >= 20) assertHappened(seen, digit === '2' ? LEAST_REPLACED : LEAST, RUNS)
  })
}

class MembersRun extends ChaosRun {
  readonly moves = { returns: 0, wipes: 0 }
  readonly #next: (step: number) => NodeId[]
  #wanted: NodeId[]
  #step = 0
  #moving = true
  #incarnation = 0
  /** Index of the latest committed configuration that contained each disk, by the disk's UUID. */
  readonly #joinedAt = new Map<string, number>()

  constructor(seed: number, size: number, next: (step: number) => NodeId[]) {
    super(seed, size)
    this.#next = next
    this.#wanted = next(0)
  }

  live(): void {
    this.cluster.untilLeader(2000)
    this.chaos(10_000, () => this.#change())
    this.#moving = false
    this.cluster.faults = NO_FAULTS
    const began = this.cluster.now
    while (!this.#settled() || this.cluster.now < began + MENDED_MS) {
      assert(this.cluster.now < began + SETTLED_MS, 'the members are those that were wanted last')
      this.cluster.run(20)
    }
    this.liveness(() => this.#members())
  }

  #note({ status, raft }: Node): void {
    if (status.configuration!.changing) return
    const { index, voters, learners } = raft.configuration!
    for (const { uuid } of [...voters, ...learners]) this.#joinedAt.set(uuid, index)
  }

  /** Asks the leader for the next change that is wanted. Asks again if the leader refuses it. */
  #change(always = false): void {
    const { cluster, chance } = this
    const leader = cluster.leader()
    if (leader !== null) this.#note(leader)
    for (const node of this.nodes) if (chance.happens(0.05)) this.#attend(node, leader)
    if (leader === null || !(always || chance.happens(0.3))) return
    if (leader.status.configuration!.changing) return this.#loseInBetween(leader)

    const change = this.#nextChange(leader)
    if (change === null) return
    // A change that nobody else hears of is gone when the leader is connected again.
    if (this.#moving && chance.happens(0.2)) this.isolate(leader, chance.between(300, 800))
    cluster.change(leader, change)
    if (this.#moving && chance.happens(0.15)) this.strand(leader, chance.between(50, 300))
  }

  /** Takes away a leader while its change is under way. The next leader completes the change, or cuts it from the log. */
  #loseInBetween(leader: Node): void {
    const { chance } = this
    if (!this.#moving || !chance.happens(0.3)) return
    const ms = chance.between(300, 800)
    chance.pick([() => this.crash(leader, ms), () => this.isolate(leader, ms)])()
  }

  #nextChange(leader: Node): MemberChange | null {
    const configuration = leader.raft.configuration!
    const voters = configuration.voters.map(({ id }) => id)
    const learners = configuration.learners.map(({ id }) => id)
    const absent = this.#wanted.filter(id => !voters.includes(id) && !learners.includes(id))
    if (absent.length > 0) {
      const node = this.#nodeFor(absent[0]!, leader)
      return { kind: 'addLearner', learner: { id: node.id, uuid: node.disk.uuid } }
    }

    const idle = learners.filter(id => !this.#wanted.includes(id))
    if (idle.length > 0) return { kind: 'removeLearner', id: idle[0]! }
    const add = this.#wanted.filter(id => learners.includes(id))
    const remove = voters.filter(id => !this.#wanted.includes(id))
    if (add.length + remove.length > 0) return { kind: 'voters', add, remove }
    if (!this.#moving) return null

    this.#step += 1
    this.#wanted = this.#next(this.#step)
    return null
  }

  /** Returns a node with this id that may join: the one that left, or one on an empty disk if the old one has left for sure. */
  #nodeFor(id: NodeId, leader: Node): Node {
    const { cluster, chance } = this
    const known = cluster.nodes.get(id)
    if (known !== undefined && !(this.#hasLeft(known, leader) && chance.happens(0.5))) {
      this.#start(known)
      this.moves.returns += 1
      return known
    }

    if (known !== undefined) this.moves.wipes += 1
    this.#incarnation += 1
    const uuid = known === undefined ? diskOf(id) : `${diskOf(id)} again ${this.#incarnation}`
    const { options } = leader

    return cluster.add({
      ...options,
      id,
      uuid,
      configuredVoters: [1, 2, 3, 4, 5, 6, 7],
      random: new Chance(id).fraction,
    })
  }

  /**
   * Does the work of an operator: stops a node that has left, and starts a node again that was refused by one that still
   * knew its former disk.
   */
  #attend(node: Node, leader: Node | null): void {
    const { cluster } = this
    if (leader !== null && this.#hasLeft(node, leader) && cluster.isUp(node)) cluster.crash(node)
    else if (isTurnedAway(node)) this.#start(node)
  }

  #start(node: Node): void {
    node.refusals = []
    if (!this.cluster.isUp(node)) this.cluster.restart(node)
  }

  /** Tells whether the node certainly was a member, and certainly is none now. */
  #hasLeft({ disk }: Node, { status, raft }: Node): boolean {
    const { voters, learners, index } = raft.configuration!
    const isMember = [...voters, ...learners].some(({ uuid }) => uuid === disk.uuid)
    return !isMember && !status.configuration!.changing && index > (this.#joinedAt.get(disk.uuid) ?? index)
  }

  #members(): NodeId[] {
    const { voters, learners } = this.cluster.leader()!.status
    return [...voters, ...learners].map(({ id }) => id)
  }

  /** Tells whether the last change that was wanted is complete. */
  #settled(): boolean {
    const leader = this.cluster.leader()
    for (const node of this.nodes) this.#attend(node, leader)
    if (leader === null) return false
    const { voters, learners, configuration } = leader.status
    const is = [...voters.map(({ id }) => id)].sort().join()
    const done = learners.length === 0 && is === [...this.#wanted].sort().join() && !configuration!.changing
    if (!done) this.#change(true)
    return done
  }

  override totals(): Record<string, number> {
    return { ...super.totals(), ...this.moves }
  }
}

function isTurnedAway({ refusals }: Node): boolean {
  return refusals.some(({ reason }) => reason === 'wipedReceiver')
}

function someOf(chance: Chance, ids: readonly NodeId[], count: number): NodeId[] {
  const left = [...ids]
  while (left.length > count) left.splice(chance.between(0, left.length - 1), 1)
  assert(left.length > 0)
  return left
}
