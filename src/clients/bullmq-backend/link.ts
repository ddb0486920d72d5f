import { setImmediate as nextTurn } from 'node:timers/promises'
import { BULLMQ_DELIVERIES } from '../../shared/base/bullmq-names.ts'
import { type Deferred, deferred } from '../../shared/base/deferred.ts'
import { type RestRequest, requestOf } from '../../shared/protocol/rest/request.ts'
import type { AnswerOf, Route } from '../../shared/protocol/rest/route.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { TRACKED_LIMITS } from '../../shared/protocol/rest/tracked-limits.ts'
import type {
  Change,
  ChangeResult,
  ChangesBody,
  JobStatus,
  Note,
  ReadAnswer,
  ReadBody,
} from '../../shared/protocol/rest/tracked-schemas.ts'
import { QueueError } from '../queue-library/errors.ts'
import type { Nodes } from '../queue-library/nodes.ts'
import { TrackedCalls } from '../queue-library/tracked/tracked-calls.ts'
import type { NewQueueSettings } from './types.ts'

/** The controller makes a queue and its changes, and waits for the storage nodes. */
export const CHANGE_MS = 35_000
const MISSING = /reads a topic of another name|has no schedule/
const FLAGS = { send: '--send', work: '--work', manage: '--manage' }

/** What a call needs. `configure`: ALTER_CONFIGS on the queue's group. */
export type Need = keyof typeof FLAGS | 'configure'
export type Conditions = Pick<ChangesBody, 'ifNotes' | 'ifJobs'>

type Lookup = { readonly id: string } & Deferred<JobStatus | null>

/** The way to one queue. It creates the queue if that is missing, and says which permission a refused call lacks. */
export class Link {
  readonly nodes: Nodes
  readonly queue: string
  readonly params: { readonly groupId: string }
  readonly calls: TrackedCalls
  readonly #settings: NewQueueSettings
  #ready: Promise<void> | null = null
  #isReady = false
  #creating: Promise<void> | null = null
  #lookups: Lookup[] = []

  constructor(nodes: Nodes, queue: string, settings: NewQueueSettings) {
    this.nodes = nodes
    this.queue = queue
    this.params = { groupId: queue }
    this.calls = new TrackedCalls(nodes, queue)
    this.#settings = settings
  }

  /** Resolves when the cluster has answered, and has the queue as far as this user can tell. */
  ready(): Promise<void> {
    this.#ready ??= this.calls
      .read({})
      .catch(error =>
        isRefusal(error) ? undefined : isMissing(error) ? this.#create() : Promise.reject(error),
      )
      .then(
        () => {
          this.#isReady = true
        },
        error => {
          this.#ready = null
          throw error
        },
      )
    return this.#ready
  }

  #create(): Promise<void> {
    const body = { name: this.queue, attempts: BULLMQ_DELIVERIES, track: true, ...this.#settings }
    const create = async (partitions?: number): Promise<void> =>
      void (await this.nodes.retry(
        ask => ask(requestOf(routes.createQueueAtStorage, { body: { ...body, partitions } })),
        CHANGE_MS,
      ))
    // With one partition jobs begin in their order. A topic that Kafka's clients have made keeps its own number.
    this.#creating ??= create(1)
      .catch(error => (error.code === 'TOPIC_ALREADY_EXISTS' ? create() : Promise.reject(error)))
      .catch(error => {
        if (!isRefusal(error)) throw error
        const command = `dmq queue create ${this.queue} --track --attempts ${BULLMQ_DELIVERIES}`
        throw new QueueError(
          error.code,
          `the queue ${this.queue} does not exist, and cannot be created: ${error.message}. An administrator creates it with: ${command}`,
        )
      })
      .finally(() => {
        this.#creating = null
      })
    return this.#creating
  }

  /** Calls that are made in one order are carried out in it, also while the queue is being created. */
  async call<T>(need: Need, work: () => Promise<T>): Promise<T> {
    if (!this.#isReady) await this.ready()
    try {
      return await work().catch(error =>
        isMissing(error) ? this.#create().then(work) : Promise.reject(error),
      )
    } catch (error) {
      throw this.#advised(error as QueueError, need)
    }
  }

  #advised(error: QueueError, need: Need): QueueError {
    if (!isRefusal(error) || error.message.includes('dmq queue create')) return error
    const user = /User:(\S+)/.exec(error.message)?.[1] ?? 'USER'
    const rights =
      need === 'configure'
        ? `--group ${this.queue} --operation alter-configs`
        : `${FLAGS[need]} ${this.queue}`
    return new QueueError(
      error.code,
      `${error.message.split(';')[0]}. An administrator grants it with: dmq acl add ${user} ${rights}`,
    )
  }

  ask<R extends Route>(
    need: Need,
    request: RestRequest<R>,
    answerMs?: number,
    signal?: AbortSignal,
  ): Promise<AnswerOf<R>> {
    return this.call(need, async () => (await this.nodes.retry(ask => ask(request), answerMs, signal)).body)
  }

  /** Resolves also if the job is missing or in another state. Throws any other refusal. */
  tryChange(need: Need, change: Change): Promise<ChangeResult> {
    return this.call(need, async () => aboutJob(await this.calls.tryChange(change)))
  }

  change(need: Need, change: Change): Promise<ChangeResult> {
    return this.call(need, () => this.calls.change(change))
  }

  /** Makes all changes or none. Null: a note or a job has changed since it was read. */
  changeIf(need: Need, conditions: Conditions, changes: Change[]): Promise<ChangeResult[] | null> {
    return this.call(
      need,
      async () => (await this.calls.changeIf(conditions, changes))?.map(aboutJob) ?? null,
    )
  }

  /** For the event of something that is done. A full disk takes none, and must not fail what frees it. */
  async tell(event: string, fields: Record<string, string> = {}): Promise<void> {
    await this.change('manage', { publish: { event, fields } }).catch(
      error => error.code === 'KAFKA_STORAGE_ERROR' || Promise.reject(error),
    )
  }

  read(body: ReadBody): Promise<ReadAnswer> {
    return this.call('manage', () => this.calls.read(body))
  }

  async note(name: string): Promise<Note | null> {
    return (await this.read({ notes: [name] })).notes?.[0] ?? null
  }

  /** With its data. The look-ups of one turn share their requests: BullMQ lists jobs by asking for each. */
  status(id: string): Promise<JobStatus | null> {
    const lookup = { id: `${id}`, ...deferred<JobStatus | null>() }
    if (!isPossibleId(lookup.id)) return Promise.resolve(null)
    if (this.#lookups.push(lookup) === 1) void nextTurn().then(() => this.#lookUp(this.#lookups.splice(0)))
    return lookup.promise
  }

  async #lookUp(all: readonly Lookup[]): Promise<void> {
    try {
      for (let next = 0; next < all.length; ) {
        const ids = all.slice(next, next + TRACKED_LIMITS.page).map(({ id }) => id)
        for (const job of (await this.read({ ids, withData: true })).jobs) all[next++]!.resolve(job)
      }
    } catch (error) {
      for (const { reject } of all) reject(error)
    }
  }
}

export function isPossibleId(id: string): boolean {
  return id !== '' && id.length <= TRACKED_LIMITS.idLength
}

function aboutJob(result: ChangeResult): ChangeResult {
  const { error } = result
  if (error === undefined || ['UNKNOWN_JOB', 'WRONG_JOB_STATE', 'LOCK_LOST'].includes(error.code))
    return result
  throw new QueueError(error.code, error.message)
}

export function isRefusal(error: unknown): boolean {
  return /_AUTHORIZATION_FAILED$/.test((error as QueueError).code)
}

/** Another process may be in the middle of creating it. */
function isMissing({ code, message }: QueueError): boolean {
  return code === 'UNKNOWN_GROUP' || (code === 'INVALID_REQUEST' && MISSING.test(message))
}
