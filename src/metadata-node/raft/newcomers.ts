import type { Core } from './core.ts'
import type { Milliseconds, NodeId } from './entry.ts'
import {
  answers,
  appendConfiguration,
  exchangeVoters,
  isLeaving,
  whyNotNow,
  withLearner,
} from './membership.ts'
import type { Envelope, JoinRequest } from './message.ts'
import { advanceCommit } from './replication.ts'
import { type Configuration, includes, membersOf, type Voter } from './voters.ts'

/**
 * The leader's half of `autoJoin`: it makes nodes that ask voters, one change at a time.
 *
 * ```
 *  asks --(returns its ticket)--> proven --(is empty; its node's old disk, if any, is silent for long)--> learner
 *  learner --(has caught up)--> voter, in one change with the removal of the old disk
 * ```
 *
 * A ticket goes only to the address that the leader has for the node. So a second machine that runs with the same id
 * replaces nobody. If the old disk speaks before the last step, it stays, and the learner is dropped. All steps are ordinary
 * changes of members: they need a majority without the newcomer, which has every committed entry.
 */
export type Newcomer = Required<Voter> & {
  readonly ticket: number
  isProven: boolean
  isEmpty: boolean
  askedAt: Milliseconds
}

/** A newcomer is forgotten after so many election timeouts without a request. It asks twice in each. */
const FORGET_TIMEOUTS = 3
/** Far more than any quorum has. Each restart of a node without a volume is another newcomer. */
const NEWCOMERS_MAX = 64

/** Notes that a member's disk runs somewhere, even if it does not follow. */
export function noteSender({ role, now }: Core, { from, fromUuid }: Envelope): void {
  const progress = role.kind === 'leader' ? role.progress.of(from, fromUuid) : undefined
  if (progress !== undefined) progress.seenAt = now
}

export function receiveJoinRequest(core: Core, envelope: Envelope, request: JoinRequest): void {
  const { from: id, fromUuid: uuid, clusterId } = envelope
  if (core.role.kind !== 'leader' || whyNotNow(core) !== null) return
  const current = core.configuration!
  if (includes(current.voters, { id, uuid })) return

  const committed = { index: core.commit, term: core.term }
  const reply = (why: string, ticket = 0, isReplaced = false): void =>
    core.send(id, { type: 'joinReply', ticket, committed, isReplaced, why }, undefined, uuid)

  const isEmpty = clusterId === null
  const isOutside = !isEmpty && !includes(current.learners, { id, uuid })
  const other = membersOf(current).find(member => member.id === id)
  if (isOutside && other !== undefined)
    return reply(
      `the cluster has data directory ${other.uuid} for node ${id}, and this one is ${uuid}`,
      0,
      true,
    )
  const refusal = refusalOf(core, id, isOutside && request.wasVoter)
  if (refusal !== null) return reply(refusal)
  if (isOutside)
    return reply(`the change that added node ${id} as a learner was lost with its leader`, 0, true)

  const newcomer = noted(core, { id, uuid, host: request.host, port: request.port })
  newcomer.isProven ||= request.ticket === newcomer.ticket
  newcomer.isEmpty = isEmpty
  reply(waitText(core, newcomer), newcomer.ticket)
}

/** Returns why a node cannot join without an operator. Null: it can. */
function refusalOf({ options, configuration }: Core, id: NodeId, wasVoter: boolean): string | null {
  const byHand = `dmq quorum add ${id}`
  if (wasVoter || configuration!.removed?.includes(id))
    return `node ${id} was removed from the quorum, and returns only by ${byHand}`
  if (options.autoJoin === undefined) return `the controller runs without --auto-join. Use ${byHand}`
  if (options.mayReplaceDisks?.() === true) return null
  return `nodes join by themselves only after dmq features upgrade. Until then use ${byHand}, after dmq quorum remove ${id} if its disk is lost`
}

function noted(core: Core, asker: Required<Voter>): Newcomer {
  const leader = core.leader()
  let newcomer = leader.newcomers.find(({ id, uuid }) => id === asker.id && uuid === asker.uuid)
  if (newcomer === undefined) {
    const ticket = 1 + Math.floor(core.options.random() * 2 ** 48)
    newcomer = { ...asker, ticket, isProven: false, isEmpty: true, askedAt: core.now }
    leader.newcomers = [...leader.newcomers.slice(1 - NEWCOMERS_MAX), newcomer]
  }
  newcomer.askedAt = core.now
  return newcomer
}

/** Says what a newcomer waits for. The text does not change while it waits, so a log has it once. */
export function waitText(core: Core, newcomer: Newcomer): string {
  const { id, uuid, isProven } = newcomer
  if (!isProven)
    return `node ${id} asks to join the quorum, and the controller has not reached it at the address that it has for that node`
  const old = otherDisks(core, newcomer).find(disk => !isLost(core, disk))
  if (old === undefined) return `node ${id} gets the Raft log, and votes when it has caught up`
  const seconds = core.options.autoJoin!.replaceDelayMs / 1_000
  return (
    `node ${id} has come with the new data directory ${uuid}. It replaces ${old.uuid} when that has been silent ` +
    `for ${seconds} s. If a volume is only not mounted, stop the node and mount it`
  )
}

/** Takes the next step, if one is due. Called at each tick of a leader. */
export function admitNewcomers(core: Core): void {
  const { options, now } = core
  const leader = core.leader()
  if (options.autoJoin === undefined) return
  const since = now - FORGET_TIMEOUTS * options.electionTimeoutMs
  leader.newcomers = leader.newcomers.filter(
    newcomer => newcomer.askedAt > since && !includes(core.configuration!.voters, newcomer),
  )
  if (leader.transfer !== null || whyNotNow(core) !== null || isLeaving(core)) return

  const next = withoutNeedlessLearner(core) ?? nextForNewcomers(core)
  if (next === null) return
  appendConfiguration(core, next)
  advanceCommit(core)
}

/** Drops a learner that was to replace a disk, if that disk is back or the learner is lost too. */
function withoutNeedlessLearner(core: Core): Configuration | null {
  const current = core.configuration!
  const needless = current.learners.find(learner => {
    const old = current.voters.find(({ id }) => id === learner.id)
    return old !== undefined && (answers(core, old) || isLost(core, learner))
  })
  return needless === undefined
    ? null
    : { ...current, learners: current.learners.filter(one => one !== needless) }
}

function nextForNewcomers(core: Core): Configuration | null {
  for (const newcomer of core.leader().newcomers) {
    const isDue = newcomer.isProven && refusalOf(core, newcomer.id, false) === null
    const next =
      isDue && otherDisks(core, newcomer).every(disk => isLost(core, disk)) ? stepFor(core, newcomer) : null
    if (next !== null) return next
  }
  return null
}

function stepFor(core: Core, newcomer: Newcomer): Configuration | null {
  const current = core.configuration!
  const { id, uuid, host, port } = newcomer
  if (!includes(current.learners, newcomer)) {
    // A new disk does not move its node: the address stays as it is recorded.
    const [old = { id, host, port }] = otherDisks(core, newcomer)
    return newcomer.isEmpty ? withLearner(current, { ...old, uuid }) : null
  }
  // With the entry that names it, a voter knows that any reply which calls it replaced is older.
  if (core.leader().progress.of(id, uuid)!.match < current.index) return null
  const next = exchangeVoters(core, current, { add: [id], remove: [] })
  return typeof next === 'string' ? null : next
}

function otherDisks({ configuration }: Core, { id, uuid }: Voter): Voter[] {
  return membersOf(configuration).filter(member => member.id === id && member.uuid !== uuid)
}

/** A new leader begins to count the silence again. */
function isLost(core: Core, { id, uuid }: Voter): boolean {
  const progress = core.leader().progress.of(id, uuid)
  return progress !== undefined && core.now - progress.seenAt >= core.options.autoJoin!.replaceDelayMs
}
