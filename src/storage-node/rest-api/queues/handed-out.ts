// Gets a worker the jobs of a queue, from its leader.

import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { RawContent } from 'dmq-wire/rest/record-line'
import type { Content } from 'dmq-wire/rest/record-schemas'
import type { Taken } from 'dmq-wire/rest/take-schemas'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { handOutMs } from '../../shares/job.ts'
import { requireLog } from './queue-log.ts'
import type { AskedQueue, Reception } from './reception.ts'

/** `waitMs`: how long the worker still waits. `mayWait`: this is its only queue, so it may wait at the leader. */
export type DirectLook = {
  readonly waitMs: number
  readonly mayWait?: boolean
  readonly takesNoMore?: boolean
}

/** `waited`: it has waited at the leader, in vain. `isOver`: the worker has left, or has repeated its request. */
export type DirectJobs =
  { readonly jobs: ReceivedJob[]; readonly heldMs: number } | 'waited' | 'isOver' | Unknown

/** The looks of one request at one queue. All have one id, so each gets the jobs that an earlier one may have locked. */
export class DirectLooks {
  readonly #reception: Reception
  readonly #queue: AskedQueue
  readonly #call: string
  /** The schedule at which jobs may be locked that the worker has not got. */
  #doubtful: Topic | null = null

  constructor(reception: Reception, queue: AskedQueue) {
    this.#reception = reception
    this.#queue = queue
    this.#call = reception.context.jobs.leaders.newCall()
  }

  async look({ waitMs, mayWait = false, takesNoMore = false }: DirectLook): Promise<DirectJobs> {
    const { context, body, worker, left, stream, began } = this.#reception
    const {
      node,
      clock,
      jobs: {
        leaders,
        receiver: { unsent },
      },
    } = context
    const { group } = this.#queue
    const queues = [this.#queue]
    const schedule = requireLog(context, group)
    const max = takesNoMore ? 0 : unsent.jobsFor(queues, stream, body.max ?? 1)
    const isHere = node.image.partition(schedule.rows[0]!).leader === node.brokerId
    const waits =
      mayWait && isHere && waitMs > 0 && max > 0 && (stream === undefined || unsent.waiting(group, stream, 1))
    const request = body.requestId?.toWellFormed() || this.#call
    const take = {
      worker,
      request,
      max,
      lockMs: body.lockMs ?? 0,
      ...(body.window && { window: body.window }),
    }
    const askedAt = clock.monotonic()
    const asked = {
      take,
      call: this.#call,
      wakes: waitMs > 0 && !waits ? node.brokerId : -1,
      waitMs,
      ageMs: Math.floor(askedAt - began),
    }
    if (stream !== undefined && !waits) unsent.making(queues, stream, 1)
    this.#doubtful = schedule
    const taken = await leaders.ask('take', schedule, asked, 0, waits ? left : undefined).finally(() => {
      if (stream !== undefined && waits) unsent.waiting(group, stream, -1)
      else if (stream !== undefined) unsent.making(queues, stream, -1)
    })
    if (taken === UNKNOWN) return UNKNOWN
    if (taken !== 'isOver' && taken.jobs.length > 0) return this.#checked(taken, askedAt, waits)
    this.#doubtful = null
    if (taken === 'isOver') return taken
    return waits && taken.heldMs === 0 ? 'waited' : { jobs: [], heldMs: taken.heldMs }
  }

  /** The leader may have taken so long that these locks would end before their worker renews them. The next look renews them. */
  #checked(taken: Taken, askedAt: number, hasWaited: boolean): DirectJobs {
    const {
      context: { clock, broker, node },
    } = this.#reception
    const { lockMs, status } = taken.jobs[0]!
    const sinceLock = hasWaited ? broker.expiryClock.epoch() - status.startedAt! : Number.POSITIVE_INFINITY
    if (Math.min(clock.monotonic() - askedAt, sinceLock) >= handOutMs(lockMs)) return UNKNOWN
    const { deliveriesMax } = shareRulesOf(node.image.cluster, this.#queue.group)
    return { jobs: receivedJobsOf(taken, deliveriesMax), heldMs: taken.heldMs }
  }

  /** To be called when these jobs go out to the worker. */
  handedOver(jobs: readonly ReceivedJob[]): void {
    this.#doubtful = null
    this.#reception.count(this.#queue.group, bytesOfJobs(jobs))
  }

  /** To be called at the end of the request. */
  close(): void {
    const { context, worker } = this.#reception
    if (this.#doubtful !== null) void context.jobs.leaders.giveBack(this.#doubtful, worker, this.#call)
  }
}

function receivedJobsOf({ jobs, resultBytesMax }: Taken, deliveriesMax: number): ReceivedJob[] {
  return jobs.map(({ receipt, lockMs, key, value, headers, status, steps }) => ({
    receipt,
    partition: status.position!.partition,
    offset: status.position!.offset,
    deliveryCount: status.attempts + 1,
    attemptsMax: status.attemptsMax ?? deliveriesMax,
    lockMs,
    timestamp: status.addedAt,
    key,
    value,
    headers,
    resultBytesMax,
    status,
    ...(steps && { steps }),
  }))
}

export function bytesOfJobs(
  jobs: readonly Pick<ReceivedJob, 'key' | 'value' | 'headers' | 'steps'>[],
): number {
  let bytes = 0
  for (const { key, value, headers, steps } of jobs) {
    bytes += headers.reduce(
      (sum, one) => sum + one.name.length + lengthOf(one.value),
      lengthOf(key) + lengthOf(value),
    )
    if (steps !== undefined)
      bytes += steps.reduce((sum, one) => sum + one.name.length + lengthOf(one.result), 0)
  }
  return bytes
}

function lengthOf(content: Content): number {
  if (content === null) return 0
  if (content instanceof RawContent) return content.bytes.length
  return typeof content === 'string'
    ? Buffer.byteLength(content)
    : Buffer.byteLength(content.base64, 'base64')
}
