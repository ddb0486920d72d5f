import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError } from 'dmq-wire/base/errors'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { foundJobOf } from 'dmq-wire/rest/found-job'
import type { Change } from 'dmq-wire/rest/job-change-schemas'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import type { ChangedJob, FindJobQuery, FoundJob, WhichJob } from 'dmq-wire/rest/one-job-schemas'
import { anyStateOf, WAITING_CHILDREN } from 'dmq-wire/rest/status-limits'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { whyNoQueue } from '../../../shared/metadata/old-queues.ts'
import type { ShareRules } from '../../../shared/metadata/share-config.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { hasSubscription, startIn, topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { ListedStatus } from '../../../shared/protocol/peers/listed-status.ts'
import { requireServing } from '../../node/serving.ts'
import type { CallName, LeaderRequest, LeaderResponse } from '../leader/leader-client.ts'
import { logOfQueue, whyNoLog } from '../log/log-of-queue.ts'
import type { Position } from '../rules/attempt.ts'
import { isAt } from '../rules/attempt.ts'
import { headerText } from '../store/job-id.ts'
import { errorOf, served } from './faults.ts'
import type { JobAccess } from './record-access.ts'
import { recordAt } from './record-access.ts'

/** A list shows so much of each value, and a single job so much. */
export const VALUE_BYTES = { listed: 1_024, found: 1024 * 1024, searched: Number.MAX_SAFE_INTEGER }
/** A repeating job that allows overlaps may have any number of runs with one id. */
const FOUND_MAX = 20

/** `restart`: a retry without the stored steps. */
export type JobAction = 'retry' | 'restart' | 'remove'
/** The queues in which a caller may remove the descendants of a job. */
export type Reach = string[] | 'all'

/** The jobs of one queue, for one request of an operator. Its leader has them all. */
export class QueueJobs {
  readonly access: JobAccess
  readonly name: string

  /** Throws if there is no such queue. */
  constructor(access: JobAccess, name: string) {
    const fault = hasSubscription(access.node.image, name) ? null : whyNoQueue(access.node.image, name)
    if (fault !== null) {
      requireServing(access)
      throw fault
    }
    this.access = access
    this.name = name
  }

  get rules(): ShareRules {
    return shareRulesOf(this.access.node.image.cluster, this.name)
  }

  /** True: it has been a share group or a queue of an older release, where jobs could be records of its topic. */
  get hasHadRecords(): boolean {
    return startIn(this.rules.subscription!.from) === 'shareGroup'
  }

  /** The topic whose permissions guard its jobs. It may be deleted. */
  get topicName(): string {
    return topicOfQueue(this.access.node.image, this.name)
  }

  /** Throws if the queue cannot serve. */
  get log(): Topic {
    const { image } = this.access.node
    const log = logOfQueue(image, this.name)
    if (log === null) throw whyNoLog(image, this.name)
    return log
  }

  /** Throws if its leader does not respond, with `code` if the call may have had an effect. */
  ask<Name extends CallName>(
    name: Name,
    request: LeaderRequest<Name>,
    code?: 'COMMIT_TIMEOUT',
  ): Promise<LeaderResponse<Name>> {
    const { log } = this
    return served(log, this.access.jobs.leaders.ask(name, log, request), code)
  }

  /** Returns a job as the routes show it. */
  shown({ status, record }: ListedStatus): FoundJob {
    return { ...foundJobOf(status), record }
  }

  /** Finds the jobs with an id, the one with a run id, or the one at a position. */
  async find({ id, runId, partition, offset, first }: FindJobQuery): Promise<FoundJob[]> {
    if (
      (id ?? runId) === undefined
        ? offset === undefined
        : (partition ?? offset) !== undefined || (id && runId)
    )
      throw new DmqError(
        'INVALID_REQUEST',
        'give either the id of a job, or its runId, or its partition and offset',
      )
    if (runId !== undefined) return this.#find({ runId })
    if (id === undefined) return this.findAt({ partition: partition ?? 0, offset: offset! })
    return meantById(await this.#find({ sentAs: id, max: FOUND_MAX })).slice(0, first ? 1 : undefined)
  }

  /** A position is the one that a worker has got with its job, or that of an event. */
  async findAt(position: Position): Promise<FoundJob[]> {
    const { partition, offset } = position
    if (partition === NO_PARTITION) return this.#find({ directOffset: offset })
    const topic = this.access.node.image.topic(this.topicName)
    if (topic !== undefined && partition >= topic.rows.length)
      throw new DmqError(
        'UNKNOWN_PARTITION',
        `${topic.name} has no partition ${partition}: it has ${topic.rows.length}, from 0 on`,
      )
    const current = await this.#find({ partition, offset })
    // A job keeps the run id that it has got before its topic was cut.
    const own = current.length > 0 ? current : await this.#find({ runId: `${partition}-${offset}` })
    // The job of a record that an older release has sent has the id and the run id of its headers.
    const id =
      own.length > 0 || topic === undefined ? undefined : await idGivenAt(this.access, topic, position)
    if (id === undefined) return own
    const isMeant = ({ origin, status }: ListedStatus): boolean =>
      isAt(position, origin) || isAt(position, status.position ?? undefined)
    return (await this.#find({ sentAs: id, max: FOUND_MAX }, isMeant)).slice(0, 1)
  }

  async #find(
    which: LeaderRequest<'list'>['which'],
    isMeant = (_: ListedStatus): boolean => true,
  ): Promise<FoundJob[]> {
    const { jobs, lacksJobs } = await this.ask('list', { which, valueBytes: VALUE_BYTES.found })
    if (jobs.length === 0 && lacksJobs)
      throw new DmqError(
        'SEARCH_INCOMPLETE',
        `the job may be among the dead letters that ${this.name} is still making jobs of. Try again; ${commandLine('explain queue', [this.name])} says more`,
      )
    return jobs.filter(isMeant).map(one => this.shown(one))
  }

  /** Resolves with the one job that a command means, or throws an error that says why there is none. */
  async findOne(which: WhichJob): Promise<FoundJob> {
    const all = await this.find(which)
    if (all.length === 1) return all[0]!
    const { id, runId, partition = 0, offset } = which
    const name =
      runId !== undefined
        ? `with the run id ${JSON.stringify(runId.slice(0, 200))}`
        : id === undefined
          ? `at ${partition}:${offset}`
          : `with the id ${JSON.stringify(id.slice(0, 200))}`
    if (all.length === 0 && this.hasHadRecords) await this.#refuseOldJob(id, name)
    if (all.length === 0) throw new DmqError('UNKNOWN_JOB', `the queue ${this.name} has no job ${name}`)
    const listed = all.map(job => `${JSON.stringify(job.runId)} is ${job.phase}`)
    throw new DmqError(
      'AMBIGUOUS_JOB',
      `the queue ${this.name} has ${all.length < FOUND_MAX ? all.length : 'many'} jobs ${name}: ${listed.join(', ')}. Name one by its run id, with --run or { runId }`,
      { jobs: all.map(({ state, partition, offset, runId }) => ({ state, partition, offset, runId })) },
    )
  }

  /** A job that an older release has sent may still run without having a status. "There is none" would pass for its removal. */
  async #refuseOldJob(id: string | undefined, name: string): Promise<void> {
    const place = await this.ask('locateOldJob', id === undefined ? {} : { id })
    const topic = this.topicName
    if (place === 'delayed')
      throw new DmqError(
        'INVALID_REQUEST',
        `the job ${name} is a delayed record of the topic ${topic}, and will run in every queue on that topic. To cancel it for all: ${commandLine('topic delayed', [topic], { '--cancel': id! })}`,
      )
    if (place === 'unread')
      throw new DmqError(
        'SEARCH_INCOMPLETE',
        `the job ${name} may be among those that an older release has left in the topic ${topic}, and that are unread. Try again when the workers of ${this.name} have come further, or purge its key`,
      )
  }

  /** Retries or removes this very job. `reach` left out: its children go on without it. */
  async act({ status }: FoundJob, action: JobAction, reach?: Reach): Promise<Omit<ChangedJob, 'job'>> {
    const change = changeFor(status, action, reach !== undefined)
    if (change === null) return { isChanged: false }
    const body = { changes: [change], client: { id: this.access.jobs.leaders.newCall(), request: 1 } }
    const { results } = await this.ask(
      'change',
      { body, by: 'command', ...(Array.isArray(reach) && { reach }) },
      'COMMIT_TIMEOUT',
    )
    const { error, pending } = results[0]!
    // To look for its id again could find another job.
    if (error === undefined || error.code === 'WRONG_JOB_STATE')
      return { isChanged: error === undefined, ...(pending && { pending }) }
    throw errorOf(error)
  }
}

function changeFor(status: JobStatus, action: JobAction, withDescendants: boolean): Change | null {
  const { id, runId, children } = status
  const job = { id, ...(runId !== undefined && { runId }) }
  const from = anyStateOf(status)
  if (action === 'remove')
    return { remove: { ...job, evenIfActive: true, ...(children && { withDescendants }) } }
  const steps = action === 'restart' ? (['steps'] as const) : []
  if (from === 'failed') return { move: { ...job, from: [from], resets: ['attempts', ...steps] } }
  const hasStepsToReset =
    action === 'restart' && status.stepCount !== undefined && (from === 'waiting' || from === 'prioritized')
  return from === 'delayed' || from === WAITING_CHILDREN || hasStepsToReset
    ? { move: { ...job, from: [from], resets: [...steps] } }
    : null
}

/** Returns the unfinished jobs first, and then the newest. A completed job that another has followed is found only by its run id. */
function meantById(all: readonly FoundJob[]): FoundJob[] {
  const isFinished = ({ phase }: FoundJob): boolean => phase === 'dead' || phase === 'completed'
  const unfinished = all.filter(one => !isFinished(one))
  const isFollowed = ({ phase }: FoundJob, i: number): boolean =>
    phase === 'completed' && (i > 0 || unfinished.length > 0)
  return [...unfinished, ...all.filter(isFinished).filter((one, i) => !isFollowed(one, i))]
}

async function idGivenAt(access: JobAccess, topic: Topic, position: Position): Promise<string | undefined> {
  const record = await recordAt(access, topic.name, position)
  return record && headerText(record.headers, SCHEDULE_HEADERS.id)
}
