// What the explanation of a cluster says of its queues.

import type { QueueRow } from 'dmq-wire/rest/queue-view-schemas'
import type { Image } from '../../../shared/metadata/image.ts'
import type { RankedFinding, State } from '../../../shared/protocol/rest/overview-schemas.ts'
import { advice, dmq } from './advice.ts'
import { PARENT_LATE_MS, unsentFlows, waitingParent } from './explain-flow.ts'
import { holdingDeadJobs } from './explain-keys.ts'
import {
  blockedForLong,
  deadJobs,
  fullSchedule,
  hungJob,
  lagging,
  lateSchedule,
  partlyPromoted,
  paused,
  stoppedSchedulers,
  stoppedSubscription,
  unwrittenEvents,
  unwrittenLetters,
} from './explain-queue.ts'
import { type Finding, finding } from './finding.ts'
import { command, many } from './queue-words.ts'

/** A queue takes bursts that its workers need a while for. */
const QUEUE_LAG_MS = 15 * 60_000
/** More queues with the same trouble are one finding. */
const TOLD_APART = 3
const NAMES_MAX = 100

type Trouble = {
  /** The words for many queues that have it. */
  readonly ofMany: string
  readonly state?: State
  readonly hasOwnRemedy?: true
  readonly find: (queue: QueueRow, image: Image) => Finding[]
}

const TROUBLES: readonly Trouble[] = [
  { ofMany: 'wait for jobs that run long', find: queue => hungJob(queue, QUEUE_LAG_MS) },
  { ofMany: 'have keys that dead jobs hold', find: holdingDeadJobs },
  {
    ofMany: 'have keys that do not move',
    find: queue =>
      queue.isPaused || hungJob(queue, QUEUE_LAG_MS).length > 0 ? [] : blockedForLong(queue, QUEUE_LAG_MS),
  },
  { ofMany: 'make no jobs of their events', find: stoppedSubscription },
  { ofMany: 'are behind', find: queue => (queue.isPaused ? [] : lagging(queue, QUEUE_LAG_MS)) },
  { ofMany: 'have flows that wait for other queues', find: unsentFlows },
  {
    ofMany: 'have jobs that wait long for their children',
    find: queue => waitingParent(queue, PARENT_LATE_MS),
  },
  { ofMany: 'cannot write their dead letters', find: queue => unwrittenLetters(queue, queue.letterFault) },
  { ofMany: 'cannot write the events of their jobs', find: unwrittenEvents },
  { ofMany: 'are late with their scheduled jobs', find: lateSchedule },
  { ofMany: 'are full, and refuse new jobs', find: fullSchedule },
  { ofMany: 'have a job scheduler without a next job', find: stoppedSchedulers },
  { ofMany: 'are only partly promoted', find: partlyPromoted },
  { ofMany: 'are paused', state: 'MOVING', hasOwnRemedy: true, find: paused },
  // Dead jobs may lie for days, and must not hide what is wrong with another queue.
  { ofMany: 'have dead jobs', hasOwnRemedy: true, find: deadJobs },
]

export type Ranked = Finding & Pick<RankedFinding, 'state' | 'about'>

export function queueFindings(queues: readonly QueueRow[], image: Image): Ranked[] {
  return TROUBLES.flatMap(({ ofMany, state = 'AT_RISK', hasOwnRemedy, find }): Ranked[] => {
    const troubled = queues
      .map(queue => ({ queue, found: find(queue, image) }))
      .filter(({ found }) => found.length > 0)
    if (troubled.length <= TOLD_APART)
      return troubled.flatMap(({ queue, found }) =>
        found.map(one => ({
          ...one,
          ...(!hasOwnRemedy && command('explain queue', queue)),
          state,
          about: { kind: 'queue', name: queue.name },
        })),
      )
    const because = troubled.slice(0, TOLD_APART).map(({ found }) => found[0]!)
    const remedy = advice`${dmq('queue list')} shows them all, and ${command('explain queue', troubled[0]!.queue)} says more of one`
    const names = troubled.slice(0, NAMES_MAX).map(({ queue }) => queue.name)
    const all = finding(because[0]!.code, `${many(troubled.length, 'queue')} ${ofMany}`, {
      because: because.map(({ code, what }) => finding(code, what)),
      remedy,
    })
    return [{ ...all, state, about: { kind: 'queue', name: names[0]!, names } }]
  })
}
