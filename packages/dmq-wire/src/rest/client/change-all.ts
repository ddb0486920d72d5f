// A purge, a bulk retry or a bulk removal from its first request to its last. The nodes decide what each request does.

import { counted } from '../../base/counted.ts'
import { sumOfPurged } from '../bulk-counts.ts'
import type { ChangedJobs, ChangeJobsBody, FlowsTouched, Purged } from '../bulk-schemas.ts'
import type { Pending } from '../pending-schemas.ts'

export type Change = Omit<ChangeJobsBody, 'after'>

/** All that a change has done. `left`: how many jobs with a status are still to be looked at. */
export type ChangeSums = {
  readonly changed: number
  readonly counts: Purged
  readonly spared: number
  readonly cancelled: number
  readonly unread: number
  readonly staysParked?: number | undefined
  readonly left: number
  readonly flows?: FlowsTouched | undefined
  /** Dead jobs that stay so, since other jobs have reserved their ids. */
  readonly idTaken: number
  /** What parents and children in other queues have yet to hear. */
  readonly pending?: Pending | undefined
  /** Of a dry run. */
  readonly asOf?: string | undefined
}

export const NOTHING_CHANGED: ChangeSums = {
  changed: 0,
  counts: { jobs: 0, scheduled: 0, dead: 0 },
  spared: 0,
  cancelled: 0,
  unread: 0,
  left: 0,
  idTaken: 0,
}

/** `onProgress` gets the sums after each request but the last. After an error they say how far the change has come. */
export async function changeAll(
  ask: (body: ChangeJobsBody) => Promise<ChangedJobs>,
  change: Change,
  onProgress: (sums: ChangeSums) => void = () => {},
): Promise<ChangeSums> {
  let sums = NOTHING_CHANGED
  for (let body: ChangeJobsBody = change; ;) {
    const page = await ask(body)
    sums = withPage(sums, page)
    if (page.next === null) return sums
    onProgress(sums)
    body = { ...change, after: page.next }
  }
}

export function withPage(sums: ChangeSums, page: Omit<ChangedJobs, 'next'> | ChangeSums): ChangeSums {
  return {
    changed: sums.changed + page.changed,
    counts: sumOfPurged(sums.counts, page.counts ?? { ...NOTHING_CHANGED.counts, jobs: page.changed }),
    spared: sums.spared + page.spared,
    cancelled: sums.cancelled + (page.cancelled ?? 0),
    unread: Math.max(sums.unread, page.unread ?? 0),
    ...((page.staysParked ?? sums.staysParked) && { staysParked: page.staysParked ?? sums.staysParked }),
    left: page.left ?? 0,
    flows: page.flows ?? sums.flows,
    ...(page.pending && { pending: page.pending }),
    ...((sums.asOf ?? page.asOf) && { asOf: sums.asOf ?? page.asOf }),
    idTaken: sums.idTaken + ('idTaken' in page ? page.idTaken : (page.staysDead?.idTaken ?? 0)),
  }
}

/** Says what a change with a filter does to the events that are no jobs yet. */
export function unreadSentence(unread: number): string {
  return `${counted(unread, 'event')} of the topic ${unread === 1 ? 'is' : 'are'} unread, and not in this count. Those that match are skipped too`
}

/** Says which flows a change concerns, one sentence for each queue. `shown` makes a name or an id safe to print. */
export function flowSentences(flows: FlowsTouched | undefined, shown: (text: string) => string): string[] {
  return (flows?.relatives ?? []).map(({ queue, relation, jobs, ids }) => {
    const some = `${flows!.isWhole ? '' : 'at least '}${jobs.toLocaleString('en-US')} of the jobs ${jobs === 1 ? 'has' : 'have'}`
    const where = queue === null ? 'another queue' : shown(queue)
    if (relation === 'child')
      return `${some} unfinished children in ${where}, which are not removed with their parent`
    const examples = ids.length === 0 ? '' : `, such as ${ids.map(shown).join(', ')}`
    return `${some} a parent in ${where}${examples}. A parent goes on without a removed child, or fails, as it does for a failed one`
  })
}
