import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Command } from '../../../../src/shared/metadata/command.ts'
import type { ReplicasChange } from '../../../../src/shared/metadata/commands/alter-replicas.ts'
import type { Plan } from '../../../../src/shared/metadata/decision.ts'
import { Image } from '../../../../src/shared/metadata/image.ts'
import { apply } from '../../../../src/shared/metadata/metadata.ts'
import { bitOf, membersOf } from '../../../../src/shared/metadata/replication.ts'
import type { Partition } from '../../../../src/shared/metadata/table/partition-table.ts'
import { History } from './history.ts'

/**
 * Invariants: they hold after every command of a random history. Replay one run:
 *
 *     SEED=17 node --test test/unit/shared/metadata/invariants.test.ts
 */
const SEED = process.env.SEED === undefined ? null : Number(process.env.SEED)
const RUNS = Number(process.env.RUNS ?? 200)
const SEEDS = SEED === null ? Array.from({ length: RUNS }, (_, i) => i + 1) : [SEED]
const COMMANDS = 340

/** Least number of times that each of these happens in a run, on average. Runs in which nothing happens prove nothing. */
const OFTEN = {
  'leaders that are being drained': 20,
  'eligible replicas': 100,
  'partitions without a leader': 100,
  'partitions that are moved': 50,
  'unclean elections': 5,
  'DRAINING brokers in DRAIN': 5,
  'DRAINING brokers in DECOMMISSION': 5,
  'SHUTTING_DOWN brokers in DRAIN': 5,
  'SHUTTING_DOWN brokers in DECOMMISSION': 5,
  'OFFLINE brokers in DRAIN': 5,
  'OFFLINE brokers in DECOMMISSION': 5,
}
/** Events that happen at least once in a hundred runs. */
const RARE = [
  'waiting moves queued',
  'waiting moves begun',
  'waiting moves cancelled',
  'moves begun',
  'moves begun after they waited',
  'moves queued',
  'moves replaced',
  'moves redirected',
  'moves done at once',
  'moves done by AlterReplicasCommand',
  'moves done by ElectLeadersCommand',
  'moves done by RegisterBrokerCommand',
  'moves done by UpdateBrokerStatusCommand',
  'moves done by UpdateISRCommand',
  'moves done by UpdateTopicConfigCommand',
  'moves given up by AlterReplicasCommand',
  'moves given up by DrainBrokerCommand',
  'moves given up by UnregisterBrokerCommand',
  'moves that go on without a broker',
]
/** Number of times that each event happened, over all runs. */
const happened = new Map<string, number>()

type Check = (steps: readonly Step[], image: Image) => void
type Invariant = { readonly checker: () => Check; fault: Error | null }
const invariants: Invariant[] = []
let isPlayed = false

/** A partition, with its ISR and ELR as lists of broker ids. */
type State = Omit<Partition, 'isr' | 'elr'> & { readonly isr: number[]; readonly elr: number[] }

/** One partition, before and after a command that was not rejected. */
type Step = {
  /** Image after the command. */
  readonly image: Image
  /** Null if the command created the partition. */
  readonly before: State | null
  readonly after: State
  readonly command: Command
  readonly results: Plan['results']
  /** The broker that may have lost its data by this command. */
  readonly loser: number | null
  readonly returner: number | null
}

test(
  'the ISR and the ELR are disjoint subsets of the replicas',
  inEachStep(({ after: { replicas, isr, elr, lastKnownLeader } }) => {
    assert.equal(new Set(replicas).size, replicas.length)
    assert(isr.every(id => replicas.includes(id)) && elr.every(id => replicas.includes(id)))
    assert(!isr.some(id => elr.includes(id)))
    assert(lastKnownLeader === null || replicas.includes(lastKnownLeader))
  }),
)

test(
  'no broker that is OFFLINE, SHUTTING_DOWN or not registered is in an ISR',
  inEachStep(({ image, after }) => {
    const away = after.isr.filter(id => !['ONLINE', 'DRAINING'].includes(image.broker(id)?.status ?? ''))
    assert.deepEqual(away, [])
  }),
)

test(
  'the leader is in the ISR, and a partition without a leader has an empty ISR',
  inEachStep(({ after: { leader, isr } }) => {
    if (leader !== null) assert(isr.includes(leader))
    else assert.deepEqual(isr, [])
  }),
)

test(
  'a broker that is being drained leads only where nobody else in the ISR can',
  inEachStep(({ image, after: { leader, isr } }) => {
    if (leader === null || !image.isDraining(leader)) return
    count('leaders that are being drained')
    assert(isr.every(image.isDraining), `of [${isr}] the draining broker ${leader} leads`)
  }),
)

test(
  'replicas outside the ISR are eligible only while it is below its minimum',
  inEachStep(({ image, after }) => {
    if (after.isr.length >= minIsrOf(image, after)) assert.deepEqual(after.elr, [])
    else count('eligible replicas', after.elr.length)
  }),
)

test(
  'who led last is remembered while nobody leads, unless its records may be gone',
  inEachStep(({ before, after, command }) => {
    if (after.leader !== null) return assert.equal(after.lastKnownLeader, null)
    if (before === null) return
    const last = before.leader ?? before.lastKnownLeader
    const isGone = command.type === 'RegisterBrokerCommand' || command.type === 'UnregisterBrokerCommand'
    if (isGone && command.brokerId === last && after.lastKnownLeader === null) return
    if (last !== null && after.replicas.includes(last)) return assert.equal(after.lastKnownLeader, last)
    // The last leader lost its replica when a move was given up. An eligible replica takes its place.
    if (after.elr.length > 0 && last !== null) assert.equal(after.lastKnownLeader, after.elr[0])
    else assert(last === null || command.type === 'UnregisterBrokerCommand', `${last} is forgotten`)
  }),
)

test(
  'a partition has no leader only while no active replica may lead',
  inEachStep(({ image, after }) => {
    if (after.leader !== null) return
    count('partitions without a leader')
    const active = after.replicas.filter(image.isActive)
    assert(!after.elr.some(image.isActive), 'an eligible replica is active')
    const held = active.filter(id => (bitOf(after.replicas, id) & (after.reassignment?.adding ?? 0)) === 0)
    assert(
      !isUnclean(image, after) || held.length === 0,
      'any active replica that is not just being added may lead',
    )
    if (after.elr.length === 0)
      assert(!active.includes(after.lastKnownLeader!), 'who led last is active, and nobody is eligible')
  }),
)

test(
  'the leader epoch grows with every change of leader and every lost replica, the partition epoch with any change',
  inEachStep(({ image, before, after, loser, command }) => {
    if (before === null) return assert.deepEqual([after.leaderEpoch, after.partitionEpoch], [0, 0])
    const leaders = after.leaderEpoch - before.leaderEpoch
    const changes = after.partitionEpoch - before.partitionEpoch
    assert.equal(changes > 0, !sameBesidesEpochs(before, after) || leaders > 0)
    assert(leaders <= changes, 'the leader epoch never grows faster than the partition epoch')
    const fences = after.leader !== null || image.cluster.features['metadata.version']! < 16
    const removed = fences && before.replicas.some(id => !after.replicas.includes(id))
    // A process that may have lost records never goes on in the epoch of the process that wrote them.
    const restarted = loser !== null && after.leader === loser
    const recovered = command.type === 'RaiseLeaderEpochsCommand'
    assert.equal(leaders > 0, before.leader !== after.leader || removed || restarted || recovered)
  }),
)

test(
  'while a partition is moved it has the replicas of before and those that come, and not all of these are in sync',
  inEachStep(({ before, after, command }) => {
    const { reassignment: move, replicas, isr, elr } = after
    if (move === null || move.waiting) return
    count('partitions that are moved')
    const added = membersOf(replicas, move.adding)
    const original = replicas.filter(id => !added.includes(id))
    assert.deepEqual(
      replicas,
      [...original, ...move.target.filter(id => !original.includes(id))],
      'those that come are behind, in the order of the target',
    )
    const missing = move.target.filter(id => !isr.includes(id))
    assert(missing.length > 0, 'all of the target is in sync, and the move is not done')
    const others = [...isr, ...elr].some(id => !move.target.includes(id))
    const waiting = added.some(id => !isr.includes(id)) || missing.length === move.target.length
    assert(others || waiting, 'nobody to wait for, nothing to lose, and the move is not done')
    if (before !== null) assert.deepEqual(original, originalOf(before), command.type)
  }),
)

test(
  'a move that waits has changed nothing, and begins only when it is asked to',
  inEachStep(step => {
    const { before, after, command } = step
    const [was, is] = [before?.reassignment ?? null, after.reassignment]
    if (is?.waiting) {
      assert.deepEqual([is.adding, is.cause !== null], [0, true])
      if (was === null || !was.waiting) {
        const asked = command.type === 'AlterReplicasCommand' && command.movesMax !== undefined
        assert(asked && was === null, 'only what is asked for waits, and what is being moved does not')
        assert.deepEqual(after.replicas, before!.replicas)
        count('waiting moves queued')
      }
    } else if (was?.waiting) {
      if (is === null) count('waiting moves cancelled')
      else {
        assert.equal(command.type, 'AlterReplicasCommand')
        assert.deepEqual(is.target, was.target)
        count('waiting moves begun')
      }
    }
  }),
)

test(
  'replicas change only by moves that are asked for, done or given up',
  inEachStep(step => {
    const { before, after, command } = step
    if (before === null) return assert.deepEqual(after.reassignment, null)
    const asked = askedOf(step)
    const [was, is] = [before.reassignment, after.reassignment]
    if (is !== null) {
      if (JSON.stringify(was) === JSON.stringify(is)) return assert.deepEqual(after.replicas, before.replicas)
      if (command.type === 'UnregisterBrokerCommand') return count('moves that go on without a broker')
      assert(asked !== undefined && asked.replicas !== null)
      assert.deepEqual(is.target, asked.replicas)
      if (was === null) return count(is.waiting ? 'moves queued' : 'moves begun')
      if (was.waiting && !is.waiting) return count('moves begun after they waited')
      const newest = step.image.cluster.features['metadata.version']! >= 5
      const isStuck = !was.target.every(step.image.isActive)
      if (is.cause === 'MANUAL') assert(newest || was.cause !== 'MANUAL')
      else assert(newest && is.cause === 'RECOVERY' && isStuck)
      return count(is.cause === 'MANUAL' ? 'moves replaced' : 'moves redirected')
    }
    const wanted = asked?.replicas ?? was?.target
    const back = asked?.replicas === null || GIVING_UP.has(command.type)
    const untouched = after.partitionEpoch === before.partitionEpoch
    if (untouched || (was === null && asked === undefined))
      return assert.deepEqual(after.replicas, before.replicas)
    if (back && same(after.replicas, originalOf(before))) return count(`moves given up by ${command.type}`)
    const rest = wanted!.filter(id => command.type === 'UnregisterBrokerCommand' && id !== command.brokerId)
    // A replica that was to go may stand in for a removed broker.
    const hasStandIn =
      same(after.replicas.slice(0, -1), rest) && originalOf(before).includes(after.replicas.at(-1)!)
    assert(
      same(after.replicas, wanted!) || same(after.replicas, rest) || (rest.length > 0 && hasStandIn),
      `[${after.replicas}], not [${wanted}]`,
    )
    if (was !== null) count(`moves done by ${command.type}`)
    else if (!same(before.replicas, after.replicas)) count('moves done at once')
  }),
)

test(
  'no move is given up so that fewer replicas than the minimum stay in sync',
  inEachStep(({ image, before, after }) => {
    if (before?.reassignment == null || image.cluster.features['metadata.version']! < 16) return
    const gone = before.isr.filter(
      id => !after.replicas.includes(id) && before.reassignment!.target.includes(id),
    )
    if (gone.some(image.isActive))
      assert(after.isr.length >= minIsrOf(image, after), `[${gone}] went, and [${after.isr}] stay`)
  }),
)

/** Commands that may give up moves: a broker that is removed ends the moves to it, and a drain ends moves to the broker that still wait. */
const GIVING_UP: ReadonlySet<string> = new Set(['UnregisterBrokerCommand', 'DrainBrokerCommand'])

test(
  'a topic has as many replicas as its first partition has, or will have',
  inEachRun(() => (_, image) => {
    for (const name of image.topicNames) {
      const topic = image.topic(name)!
      const { replicas, reassignment } = image.partition(topic.rows[0]!)
      assert.equal(topic.replicationFactor, (reassignment?.target ?? replicas).length, name)
    }
  }),
)

test(
  'a broker is DRAINING exactly while it would be ONLINE, and somebody wants it drained or it cannot write',
  inEachRun(() => (_, image) => {
    for (const { status, drain, fault } of image.brokers()) {
      const hasCause = drain !== null || fault !== undefined
      assert(status !== 'ONLINE' || !hasCause)
      assert(status !== 'DRAINING' || hasCause)
      if (drain !== null) count(`${status} brokers in ${drain.mode}`)
    }
  }),
)

test(
  'broker epochs are unique, and every new process of a broker has a larger one than any before',
  inEachRun(() => {
    const epochs = new Map<number, string>()
    let largest = 0
    return (_, image) => {
      for (const { brokerId, brokerEpoch, incarnationId, host, port } of image.brokers()) {
        const process = `${brokerId} ${incarnationId ?? `${host}:${port}`}`
        if (!epochs.has(brokerEpoch)) assert(brokerEpoch > largest)
        assert.equal(epochs.get(brokerEpoch) ?? process, process)
        epochs.set(brokerEpoch, process)
        largest = Math.max(largest, brokerEpoch)
      }
    }
  }),
)

/**
 * The promise behind all other invariants. A record is committed once the whole ISR has it, if the ISR reaches the minimum.
 * While it does, no replica outside the ISR is sure to have all committed records. Neither is a replica that may have lost
 * data. The model keeps, for each partition, the set of complete replicas in the worst case: records are written all the
 * time.
 */
test(
  'a replica that may miss committed records leads only by an unclean election or as the last leader',
  inEachRun(() => {
    const completeOf = new Map<string, ReadonlySet<number>>()
    /** Replicas that were complete when their disks went missing, of partitions that have had no leader since. */
    const awayOf = new Map<string, readonly number[]>()
    return steps => {
      for (const step of steps) {
        const key = `${step.after.topicId} ${step.after.id}`
        const complete = new Set(completeOf.get(key) ?? step.after.replicas)
        const away = awayOf.get(key) ?? []
        const lost = step.loser !== null && complete.delete(step.loser) ? [step.loser] : []
        awayOf.set(key, step.after.leader === null ? [...away, ...lost] : [])
        const isBack = step.returner !== null && away.includes(step.returner)
        if (isBack && [...step.after.isr, ...step.after.elr].includes(step.returner))
          complete.add(step.returner)
        const known = [...(step.before?.isr ?? []), ...(step.before?.elr ?? [])].filter(id =>
          complete.has(id),
        )
        const uncleanly = !(isBack && step.after.leader === step.returner) && leadsUncleanly(step)
        if (uncleanly) {
          count('unclean elections')
          complete.clear()
          complete.add(step.after.leader!)
        }
        const { isr, elr, replicas } = step.after
        for (const id of takenIn(step)) if (replicas.includes(id)) complete.add(id)
        const members = [...isr, ...elr]
        const missing = members.filter(id => !complete.has(id))
        assert.deepEqual(missing, [], `${key}: in the ISR or eligible, without all committed records`)
        assert(known.length === 0 || uncleanly || members.length > 0, `${key}: [${known}] had everything`)
        const holders = isr.length >= minIsrOf(step.image, step.after) ? isr : [...complete]
        completeOf.set(key, new Set(holders.filter(id => replicas.includes(id))))
      }
    }
  }),
)

test('these runs come to everything that the invariants are about', () => {
  playAll()
  if (SEED !== null) return
  for (const [what, times] of Object.entries(OFTEN)) assert((happened.get(what) ?? 0) >= times * RUNS, what)
  if (RUNS >= 100) for (const what of RARE) assert(happened.has(what), what)
})

/** Tells whether the command made a replica the leader that was not eligible. Asserts that the rules allowed it. */
function leadsUncleanly(step: Step): boolean {
  const { image, before, after, loser, command } = step
  const { leader } = after
  if (before === null || leader === null || (before.leader === leader && leader !== loser)) return false
  const eligible = [...before.isr, ...before.elr].filter(id => id !== loser)
  if (eligible.includes(leader) || takenIn(step).includes(leader)) return false
  const ledLast = eligible.length === 0 && (before.leader ?? before.lastKnownLeader) === leader
  const asked = command.type === 'ElectLeadersCommand' && command.electionType === 'UNCLEAN'
  assert(ledLast || asked || isUnclean(image, after), `${leader} was neither eligible nor the last leader`)
  assert(!asked || before.leader === null, 'nobody is deposed by an unclean election')
  return true
}

/** Returns the replicas that the leader takes into the ISR. The leader has seen that they are complete. */
function takenIn({ image, after, command }: Step): number[] {
  if (command.type !== 'UpdateISRCommand') return []
  const { name } = image.topicById(after.topicId)!
  const changes = command.changes.filter(({ topic, partition }) => topic === name && partition === after.id)
  const named = changes.flatMap(change => ('newIsr' in change ? change.newIsr : []))
  return named.map(({ brokerId }) => brokerId).filter(id => after.isr.includes(id))
}

/** Returns the accepted part of the command that moves this partition, if there is one. */
function askedOf({ image, after, command, results }: Step): ReplicasChange | undefined {
  if (command.type !== 'AlterReplicasCommand') return undefined
  const { name } = image.topicById(after.topicId)!
  return command.changes.find(
    ({ topic, partition }, i) => topic === name && partition === after.id && results?.[i] === null,
  )
}

function originalOf({ replicas, reassignment }: State): number[] {
  return replicas.filter((_, i) => reassignment === null || (reassignment.adding & (1 << i)) === 0)
}

function same(a: readonly number[], b: readonly number[]): boolean {
  return a.join() === b.join()
}

function inEachStep(check: (step: Step) => void): () => void {
  return inEachRun(() => steps => steps.forEach(check))
}

/**
 * Makes a test of an invariant of every run. `checker` makes the check for one run; the check sees the effect of every
 * command. All tests share the same runs, because these cost more than the checks.
 */
function inEachRun(checker: Invariant['checker']): () => void {
  const invariant: Invariant = { checker, fault: null }
  invariants.push(invariant)
  return () => {
    playAll()
    if (invariant.fault !== null) throw invariant.fault
  }
}

function playAll(): void {
  if (isPlayed) return
  isPlayed = true
  for (const seed of SEEDS) play(seed)
}

/** Plays one run: its seed decides everything in it. */
function play(seed: number): void {
  const history = new History(seed)
  history.changesSecurity = false
  const image = new Image()
  const checks = invariants.map(invariant => guarded(invariant, seed))
  let before = new Map<string, State>()

  for (let index = 1; index <= COMMANDS; index++) {
    const command = history.next(image)
    const loser = loserOf(image, command)
    const returner = returnerOf(image, command)
    const applied = apply(image, command, index)
    if ('rejected' in applied) continue
    const now = statesOf(image)
    const common = { image, command, loser, returner, results: applied.results }
    const steps = [...now].map(([key, after]) => ({ ...common, before: before.get(key) ?? null, after }))
    for (const check of checks) check(steps, image)
    before = now
  }
}

/** Wraps the check of one run. The check stops at the first fault, which is kept for its test. */
function guarded(invariant: Invariant, seed: number): Check {
  const check = invariant.checker()
  return (steps, image) => {
    if (invariant.fault !== null) return
    try {
      check(steps, image)
    } catch (cause) {
      const replay = `replay with: SEED=${seed} node --test test/unit/shared/metadata/invariants.test.ts`
      invariant.fault = new Error(replay, { cause })
    }
  }
}

/** Returns the broker that registers with a disk that was missing. */
function returnerOf(image: Image, command: Command): number | null {
  if (command.type !== 'RegisterBrokerCommand') return null
  const { missingDisks = [] } = image.broker(command.brokerId) ?? {}
  return missingDisks.some(({ brokerEpoch }) => brokerEpoch === command.previousBrokerEpoch)
    ? command.brokerId
    : null
}

function statesOf(image: Image): Map<string, State> {
  const states = new Map<string, State>()
  for (const name of image.topicNames) {
    for (const partition of image.partitionsOf(image.topic(name)!)) {
      const { replicas, isr, elr } = partition
      const state = { ...partition, isr: membersOf(replicas, isr), elr: membersOf(replicas, elr) }
      states.set(`${partition.topicId} ${partition.id}`, state)
    }
  }
  return states
}

/** Returns a broker that starts without proof of a clean stop, or that is removed for good; null for other commands. */
function loserOf(image: Image, command: Command): number | null {
  if (command.type === 'UnregisterBrokerCommand') return command.brokerId
  if (command.type !== 'RegisterBrokerCommand') return null
  const before = image.broker(command.brokerId)
  if (before === undefined || command.previousBrokerEpoch === before.brokerEpoch) return null
  const { incarnationId, host, port } = command
  const samePlain = incarnationId === null && host === before.host && port === before.port
  const sameProcess = before.incarnationId === incarnationId && (incarnationId !== null || samePlain)
  return sameProcess ? null : command.brokerId
}

function sameBesidesEpochs(a: State, b: State): boolean {
  const content = ({ leader, isr, elr, lastKnownLeader, replicas, reassignment }: State) =>
    JSON.stringify([leader, isr, elr, lastKnownLeader, replicas, reassignment])
  return content(a) === content(b)
}

/** The least number of in-sync replicas. New replicas of a move do not raise it, and replicas that the move removes do not lower it yet. */
function minIsrOf(image: Image, state: State): number {
  const { config } = image.topicById(state.topicId)!
  const { length } = originalOf(state)
  const usual = image.cluster.features['metadata.version']! >= 17 && length >= 3 ? 2 : 1
  return Math.min(Number(config['min.insync.replicas'] ?? usual), length)
}

function isUnclean(image: Image, { topicId }: State): boolean {
  return image.topicById(topicId)!.config['unclean.leader.election.enable'] === 'true'
}

function count(what: string, times = 1): void {
  happened.set(what, (happened.get(what) ?? 0) + times)
}
