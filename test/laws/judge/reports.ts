// A count, a cause and `mayBeStored` say what has happened. A refused command has changed nothing. A purge takes each job that
// matches from its start to its end, and a command takes no more than it was given.

import type { Act, Job, Listed, Standstill, State } from '../history.ts'
import { capacityOf } from '../world.ts'
import { type Facts, NEVER } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'
import { attemptsAreThoseOfTheQueue, settingsAreAsSet } from './settings.ts'

export const REPORTS: Law = {
  name: 'A report is true',
  clauses: {
    purgeTakesAll,
    bulkTakesItsStates,
    countOfRemovalIsTrue,
    countOfRetryIsTrue,
    singleJobIsChanged,
    takesNoMore,
    refusalChangesNothing,
    refusalHasItsCause,
    refusedSendIsNotStored,
    duplicateHasItsCause,
    ownerIsTold,
    settingsAreAsSet,
    attemptsAreThoseOfTheQueue,
  },
}

const RETRIED: readonly State[] = ['scheduled', 'retrying', 'dead']

function bulksOf({ acts }: Facts, effect: Act['effect']): Act[] {
  return acts.filter(
    act => act.effect === effect && act.scope.id === undefined && !act.refusal && !act.mustFail,
  )
}

/** A job that waits for its key becomes available by itself. */
function stateOf(listed: Listed | undefined): string {
  return listed?.state === 'blocked' && !listed.waitsForChildren ? 'available' : (listed?.state ?? 'gone')
}

/** True unless the scope of an act tells available jobs from those that wait for their keys, which may have changed. */
function isSurelyIn({ scope: { states } }: Act, listed: Listed): boolean {
  if (states === undefined) return true
  return stateOf(listed) === 'available'
    ? states.includes('available') && states.includes('blocked')
    : states.includes(listed.state)
}

/** A purge of all unfinished jobs, or of all with a key. */
function* purgeTakesAll(facts: Facts): Iterable<true | Breach> {
  for (const act of bulksOf(facts, 'remove')) {
    const next = facts.standstillAfter(act.heard)
    if (act.isPartial || (act.scope.states?.length ?? 0) < 5 || next === undefined) continue
    const meant = facts.listableJobs.filter(
      job =>
        facts.isInScope(job, act.queue, act.scope) &&
        facts.knownAt(job) < act.asked &&
        !facts.mayBeRetried(job, facts.standstillBefore(act.asked)?.at ?? 0, next.at),
    )
    const left = meant.filter(job => facts.isUnfinishedAt(next, job))
    const begun = meant.filter(job =>
      facts.runsOf(job).some(run => run.begun > act.heard && run.begun < next.at),
    )
    if (meant.length > 0)
      yield (left.length === 0 && begun.length <= capacityOf(facts.world, act.queue)) ||
        breach(
          `${act.call} has left ${left.length} jobs, and ${begun.length} have begun after it`,
          [...left, ...begun],
          act,
          next,
        )
  }
}

/** While workers run, only finished jobs are sure to stay in their state. */
function* bulkTakesItsStates(facts: Facts): Iterable<true | Breach> {
  for (const act of [...bulksOf(facts, 'remove'), ...bulksOf(facts, 'retry')]) {
    const before = facts.standstillBefore(act.asked)
    const after = facts.standstillAfter(act.heard)
    if (act.isPartial || before === undefined || after === undefined) continue
    const isStill = facts.around(act) !== null
    for (const job of facts.listableJobs.filter(one => facts.isInScope(one, act.queue, act.scope))) {
      const listed = facts.listedAt(before, job)
      if (listed === undefined || !isSurelyIn(act, listed)) continue
      const now = facts.listedAt(after, job)
      const stays =
        isStill || (!facts.isUnfinishedAt(before, job) && !facts.mayBeRetried(job, before.at, after.at))
      if (act.effect === 'remove' && stays)
        yield now === undefined || breach(`${act.call} has left ${job.name}`, [job], before, act, after)
      // The law on dead jobs has those.
      else if (isStill && (listed.state === 'scheduled' || listed.state === 'retrying'))
        yield now?.state !== listed.state ||
          breach(`${act.call} has left ${job.name}`, [job], before, act, after)
    }
  }
}

function* countOfRemovalIsTrue(facts: Facts): Iterable<true | Breach> {
  for (const act of bulksOf(facts, 'remove')) {
    const before = facts.standstillBefore(act.asked)
    const after = facts.standstillAfter(act.heard)
    if (act.count === undefined || before === undefined || after === undefined || facts.world.has.cron)
      continue
    const isBetween = (other: Act): boolean =>
      other !== act && other.asked > before.at && other.asked < after.at
    // A retry may bring back what was dropped.
    if (facts.acts.some(other => isBetween(other) && other.effect === 'retry')) continue
    const vanished = facts.listableJobs.filter(job => {
      const { outcome, asked } = facts.sendOf(job)
      const wasThere =
        facts.listedAt(before, job) !== undefined || (asked > before.at && outcome !== 'duplicate')
      return wasThere && facts.mayMatch(act, job) && facts.listedAt(after, job) === undefined
    })
    const sure = vanished.filter(job => {
      const mayHaveEnded = facts.mayHaveSucceeded(job, after.at) || facts.mayHaveDied(job, after.at)
      const hasOtherCause =
        job.isIdShared ||
        facts
          .removalsOf(job)
          .some(other => other !== act && other.asked < after.at && (job.parent !== null || isBetween(other)))
      const mayGoByItself =
        !facts.keepsStatus(job) && mayHaveEnded && (!act.isStill || !facts.isUnfinishedAt(before, job))
      return facts.knownAt(job) < act.asked && !hasOtherCause && !mayGoByItself
    })
    yield (act.count >= sure.length && act.count <= vanished.length) ||
      breach(
        `${act.call} has reported ${act.count} jobs, and has taken ${sure.length} to ${vanished.length}`,
        vanished,
        act,
      )
  }
}

/** The retry of a parent revives its children too, so only a queue without flows has an exact count. */
function* countOfRetryIsTrue(facts: Facts): Iterable<true | Breach> {
  const { flows, cron, sharedIds } = facts.world.has
  for (const act of bulksOf(facts, 'retry')) {
    const around = facts.around(act)
    if (around === null || act.count === undefined || flows || cron || sharedIds) continue
    const moved = changedBy(facts, around)
    yield act.count === moved.length ||
      breach(
        `${act.call} has reported ${act.count} jobs, and has retried ${moved.length}`,
        moved,
        ...around,
        act,
      )
  }
}

function changedBy(facts: Facts, [before, after]: readonly [Standstill, Standstill]): Job[] {
  return facts.listableJobs.filter(job => {
    const was = facts.listedAt(before, job)
    const now = facts.listedAt(after, job)
    const isTrimmed = !facts.keepsStatus(job) && was?.state === 'completed'
    // Whatever frees room on a full node lets in the children that have waited for it.
    const hasGotRoom = was === undefined && facts.mayWaitForRoom(job, before)
    return !isTrimmed && !hasGotRoom && stateOf(was) !== stateOf(now)
  })
}

function* singleJobIsChanged(facts: Facts): Iterable<true | Breach> {
  for (const act of facts.acts) {
    const around = facts.around(act)
    const job = facts.targetOf(act)
    if (around === null || job === undefined || act.isPartial || act.isChanged === undefined) continue
    const was = facts.listedAt(around[0], job)
    const isDue =
      act.effect === 'remove'
        ? was !== undefined && was.state !== 'completed'
        : act.effect === 'retry' && RETRIED.some(state => state === was?.state)
    if (isDue)
      yield (act.isChanged && stateOf(facts.listedAt(around[1], job)) !== stateOf(was)) ||
        breach(`${act.call} has not changed ${job.name}`, [job], ...around, act)
  }
}

function* takesNoMore(facts: Facts): Iterable<true | Breach> {
  for (const act of facts.acts) {
    const around = facts.around(act)
    if (around === null || act.refusal !== undefined || act.mustFail || act.isOfBullmq) continue
    const [before, after] = around
    const isGiven = (job: Job): boolean => {
      const listed = facts.listedAt(before, job)
      const states: readonly string[] | undefined = act.scope.states
      const mayBeIn =
        listed === undefined ||
        states === undefined ||
        states.includes(listed.state) ||
        (stateOf(listed) === 'available' && (states.includes('available') || states.includes('blocked')))
      return facts.isInScope(job, act.queue, act.scope) && mayBeIn
    }
    for (const job of changedBy(facts, around)) {
      const isBelow =
        act.takesDescendants || act.effect === 'retry' || facts.listedAt(before, job) === undefined
      // A parent hears of the end of its child, and is not removed by that.
      const above = facts.listedAt(after, job) === undefined ? [] : facts.descendantsOf(job)
      const causes = [job, ...(isBelow ? facts.ancestorsOf(job) : []), ...above]
      const isTrimmed =
        !facts.keepsStatus(job) && !facts.isUnfinishedAt(before, job) && !facts.isUnfinishedAt(after, job)
      yield (act.effect !== 'none' && causes.some(isGiven)) ||
        isTrimmed ||
        breach(`${act.call} has changed ${job.name}, which it was not given`, [job], before, act, after)
    }
  }
}

function* refusalChangesNothing(facts: Facts): Iterable<true | Breach> {
  for (const act of facts.acts) {
    const around = facts.around(act)
    if (around === null || act.refusal === undefined) continue
    const changed = changedBy(facts, around).filter(
      job => facts.keepsStatus(job) || facts.isUnfinishedAt(around[0], job),
    )
    yield changed.length === 0 ||
      breach(`${act.call} was refused, and has changed ${changed.length} jobs`, changed, ...around, act)
  }
}

function* refusalHasItsCause(facts: Facts): Iterable<true | Breach> {
  const { world, acts, sends, runs } = facts
  for (const act of acts) {
    const { refusal, mustFail, mayFailWith = [] } = act
    if (refusal !== undefined || mustFail)
      yield (refusal !== undefined && mayFailWith.includes(refusal.code)) ||
        breach(`${act.call} was ${refusal ? 'refused without a cause' : 'not refused'}`, [], act)
  }
  const hasCap = world.settings.maxJobsPerKey !== undefined || acts.some(({ effect }) => effect === 'limit')
  const isRoom = (code: string): boolean =>
    (code === 'KEY_IS_FULL' && hasCap) ||
    (['SCHEDULE_FULL', 'NO_ROOM_FOR_CHILDREN', 'FLOW_INCOMPLETE'].includes(code) && world.room !== null)
  for (const sent of sends)
    if (sent.refusal !== undefined && !sent.job.isAddedLater)
      yield isRoom(sent.refusal.code) || breach(`${sent.call} was refused without a cause`, [sent.job], sent)
  for (const run of runs) {
    const job = facts.job(run.job)
    if (run.end?.refusal === undefined || job === undefined) continue
    const mayBeLost =
      run.end.isAborted ||
      facts.mayBeRemoved(job, run.end.at) ||
      facts.haveLocksEnded(facts.standstillBefore(run.begun)?.at ?? 0, run.end.at)
    yield mayBeLost ||
      isRoom(run.end.refusal.code) ||
      breach(`a call in the handler of ${job.name} was refused without a cause`, [job], run)
  }
}

function* refusedSendIsNotStored(facts: Facts): Iterable<true | Breach> {
  for (const sent of facts.sent.values())
    if (sent.outcome === 'refused' || sent.outcome === 'duplicate')
      yield facts.seenAt(sent.job.name) === NEVER ||
        breach(`${sent.job.name} was reported as ${sent.outcome}, and is stored`, [sent.job], sent)
}

function* duplicateHasItsCause(facts: Facts): Iterable<true | Breach> {
  for (const sent of facts.sends) {
    const { job, outcome } = sent
    if (outcome !== 'duplicate') continue
    const isFirst = (other: Job): boolean => other !== job && other.id === job.id && other.queue === job.queue
    yield facts.sends.some(
      other => isFirst(other.job) && other.asked < sent.heard && other.outcome !== 'duplicate',
    ) || breach(`${job.name} is no duplicate of any job`, [job], sent)
  }
}

/** What is said of a queue depends on whose it is. */
function* ownerIsTold({ world, standstills }: Facts): Iterable<true | Breach> {
  const last = standstills.at(-1)
  if (last === undefined) return
  const isBullmq = last.views.main?.isBullmq
  yield isBullmq === (world.owner === 'bullmq') ||
    breach(`a queue of ${world.owner} is described as ${isBullmq ? "BullMQ's" : "not BullMQ's"}`, [], last)
}
