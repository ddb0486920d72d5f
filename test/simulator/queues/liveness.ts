import { isDeepStrictEqual } from 'node:util'
import type { KeptShare } from '../../../src/storage-node/coordinators/groups/share/share-groups.ts'
import { excused } from '../excuses.ts'
import { violated } from '../invariants/violation.ts'
import { LIMITED } from './controls.ts'
import { JOBS, TRACKED } from './plan.ts'
import type { Queue, QueuesRun } from './run.ts'

/** Workers need a while for all that has piled up: under order by key they get few jobs at a time. */
const PEACE_MS = 240_000
const LOOK_EVERY_MS = 200

/** Checks that every job is accepted, has a letter or is counted as deleted after the last fault, and that no state is left. */
export async function queuesDrain(run: QueuesRun): Promise<void> {
  const { timeline, queues, senders, queueOperator } = run
  const end = timeline.now + PEACE_MS
  for (let missing: string | null = ''; missing !== null;) {
    await run.advance(timeline.now + LOOK_EVERY_MS)
    senders.look()
    missing = queueOperator.isBusy ? 'the operator is not answered' : (senders.missing ?? waitingIn(run))
    for (const queue of queues)
      for (const partition of queue.judges.keys()) missing ??= leftIn(run, queue, partition)
    if (missing !== null && timeline.now > end)
      violated('Q6', `not within ${PEACE_MS} ms of peace: ${missing}`)
  }
  for (const queue of queues)
    for (const partition of queue.judges.keys()) checkAllFinished(run, queue, partition)
  checkRedriven(run)
  run.coverage.add('queuesDrained')
}

function waitingIn({ world }: QueuesRun): string | null {
  // Layers have queues of their own.
  const own = [JOBS, LIMITED, TRACKED]
  const schedulers = world.machines
    .flatMap(({ process }) => [...(process?.assembled?.jobs.schedules.all ?? [])])
    .filter(({ schedule }) => own.includes(schedule.targetName))
  const isEmpty =
    schedulers.length === own.length &&
    schedulers.every(({ schedule }) => schedule.isLoaded && schedule.jobs.size === 0)
  return isEmpty ? null : 'a schedule has jobs, or no leader'
}

export function storedOf(
  { world }: QueuesRun,
  { group, topicId }: Pick<Queue, 'group' | 'topicId'>,
  partition: number,
): KeptShare | undefined {
  const shards = world.machines.flatMap(({ process }) => process?.assembled?.coordinators.groups.loaded ?? [])
  return shards
    .map(({ shares }) => shares.share({ group, topicId, partition }))
    .find(share => share !== undefined)
}

function leftIn(run: QueuesRun, queue: Queue, partition: number): string | null {
  const { group, topic, topicId } = queue
  const name = `${group} in ${topic}/${partition}`
  const stored = storedOf(run, queue, partition)?.state
  const leader = run.truth.leaderOf({ topic, partition })
  const led =
    leader === null
      ? undefined
      : run.world.machine(leader).process?.assembled?.jobs.delivery.loaded({ group, topicId, partition })
  if (stored === undefined || led === undefined) return `${name} is not loaded`
  const lag = stored.lagAt(Math.max(led.log.end, run.truth.committed({ topic, partition }).length))
  if (lag > 0)
    return `${name} has a lag of ${lag}, with the jobs ${JSON.stringify([...stored.jobs].slice(0, 3))}`
  const [here, there] = [led.partition.state, stored].map(state => JSON.parse(JSON.stringify(state.whole())))
  return isDeepStrictEqual(here, there)
    ? null
    : `the leader of ${name} has ${JSON.stringify(here)}, and the coordinator ${JSON.stringify(there)}`
}

function checkAllFinished(run: QueuesRun, queue: Queue, partition: number): void {
  const { letters, queuePlan } = run
  const unfinished = queue.judges[partition]!.unfinished(value => letters.has(value))
  if (queue.group === JOBS)
    queue.judges[partition]!.checkAcceptedAreNotDead(
      value => letters.has(value),
      value =>
        excused('copies-share-letters', !run.senders.isSingle(value), value) ||
        excused('accepted-after-reset', queuePlan.resets, value),
    )
  const { deleted } = storedOf(run, queue, partition)!.state.progress
  const losesJobs = queue.group === JOBS && queuePlan.losesJobs
  const lost = unfinished.length - (losesJobs ? deleted : 0)
  if (deleted > 0) run.coverage.add('jobsDeleted')
  if (letters.size > 0) run.coverage.add('lettersWritten')
  if (lost > 0 && !excused('letter-without-value', losesJobs && lost <= (letters.get('') ?? 0)))
    violated(
      'Q6',
      `${queue.group} in ${queue.topic}/${partition} has lost the offsets ${unfinished.slice(0, 10)}; ${deleted} are counted as deleted`,
    )
}

function checkRedriven(run: QueuesRun): void {
  const { letters, truth, queues } = run
  for (const { partition, offset, at, letters: before } of run.queueOperator.redriven) {
    const { value } = truth.committed({ topic: JOBS, partition })[offset]!.record
    if (letters.get(value)! > before || queues[0]!.judges[partition]!.hasRunSince(offset, at)) continue
    const isExcused =
      excused('redriven-job-deleted', run.queuePlan.losesJobs, value) ||
      excused('copies-share-letters', !run.senders.isSingle(value), value)
    if (!isExcused)
      violated(
        'Q6',
        `offset ${offset} of ${JOBS}/${partition} was redriven, and neither came again nor got a letter`,
      )
  }
}
