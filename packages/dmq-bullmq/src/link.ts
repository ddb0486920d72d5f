import { commandLine } from 'dmq-wire/base/command-line'
import { keyed } from 'dmq-wire/rest/client/keyed-request'
import type { ChildrenBody, ChildrenPage } from 'dmq-wire/rest/flow-schemas'
import type { Change, ChangeResult, ChangesBody } from 'dmq-wire/rest/job-change-schemas'
import type { Note, ReadAnswer, ReadBody } from 'dmq-wire/rest/job-read-schemas'
import type { LimitsBody } from 'dmq-wire/rest/queue-setting-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { type RestRequest, requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import * as routes from 'dmq-wire/rest/routes'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { missingPermissionOf } from 'dmq-wire/rest/texts/missing-permission'
import type { Nodes, Patience } from '../../dmq-queue/src/internal.ts'
import { CHANGE_MS, JobCalls, QueueError, succeeded, throughOutages } from '../../dmq-queue/src/internal.ts'
import type { Claim } from './claims.ts'
import { LookupBatch } from './lookup-batch.ts'
import { isRefusal } from './refusals.ts'
import { mayBeMissing, type SharedQueue } from './shared-queue.ts'

const FLAGS = { send: '--send', work: '--work', manage: '--manage' }

const ABOUT_JOB = ['UNKNOWN_JOB', 'WRONG_JOB_STATE', 'LOCK_LOST', 'CHILDREN_ARE_OPEN', 'CHILDREN_HAVE_FAILED']

/** What a call needs. `configure`: ALTER_CONFIGS on the queue's group. */
export type Permission = keyof typeof FLAGS | 'configure'
export type Conditions = Pick<ChangesBody, 'ifNotes' | 'ifJobs'>
/** `leftMs` null: it does not expire. */
export type ReadNote = Note & { readonly leftMs: number | null }

/** The way of one Queue, Worker or QueueEvents to its queue. It says which permission a refused call lacks. */
export class Link {
  readonly nodes: Nodes
  readonly queue: string
  readonly params: { readonly groupId: string }
  readonly calls: JobCalls
  /** Only a worker has it. Until it aborts, its changes outlast any outage, as they do on Redis. */
  readonly patience: AbortSignal | undefined
  readonly #shared: SharedQueue
  readonly #statuses = new LookupBatch(
    STATUS_LIMITS.page,
    async ids => (await this.read({ ids, withData: true })).jobs,
  )
  readonly #notes = new LookupBatch<ReadNote | null>(STATUS_LIMITS.notesAtOnce, async names => {
    const { notes = names.map(() => null), now } = await this.read({ notes: names })
    return notes.map(note => note && { ...note, leftMs: note.expiresAt && note.expiresAt - now })
  })

  constructor(shared: SharedQueue, patience?: AbortSignal) {
    this.nodes = shared.nodes
    this.queue = shared.name
    this.params = { groupId: shared.name }
    this.calls = new JobCalls(shared.nodes, shared.name)
    this.patience = patience
    this.#shared = shared
  }

  /** Resolves when the cluster has answered, and has the queue as far as this user can tell. */
  async ready(): Promise<void> {
    if (!this.#shared.isReady) await this.#shared.open()
  }

  /** Calls that are made in one order are carried out in it, also while the queue is being created. */
  async call<T>(need: Permission, work: () => Promise<T>): Promise<T> {
    if (!this.#shared.isReady) await this.#shared.open()
    try {
      return await work()
    } catch (error) {
      const advised = (failure: unknown): Promise<never> =>
        Promise.reject(this.#advised(failure as QueueError, need))
      if (!mayBeMissing(error as QueueError)) return advised(error)
      await ((error as QueueError).code === 'UNKNOWN_GROUP' ? this.#shared.create() : this.#shared.open())
      // Also if the queue was there: somebody may have created it since. A request that has failed so has stored nothing.
      return work().catch(advised)
    }
  }

  #advised(error: QueueError, need: Permission): QueueError {
    if (!isRefusal(error)) return error
    const { fact, user = 'USER' } = missingPermissionOf(error.message)
    const rights =
      need === 'configure'
        ? { '--group': this.queue, '--operation': 'alter-configs' }
        : { [FLAGS[need]]: this.queue }
    return new QueueError(
      error.code,
      `${fact}. An administrator grants it with: ${commandLine('acl add', [user], rights)}`,
    )
  }

  ask<R extends Route>(
    need: Permission,
    request: RestRequest<R>,
    answerMs?: number,
    signal?: AbortSignal,
  ): Promise<AnswerOf<R>> {
    return this.call(need, async () => (await this.nodes.retry(ask => ask(request), answerMs, signal)).body)
  }

  describe(): Promise<QueueView> {
    return this.ask('work', requestOf(routes.describeQueueAtStorage, { params: this.params }))
  }

  async limit(body: LimitsBody): Promise<void> {
    const request = keyed(requestOf(routes.limitQueueAtStorage, { params: this.params, body }))
    await this.ask('configure', request, CHANGE_MS)
  }

  /** Resolves also if the job is missing or in another state. Throws any other refusal. */
  tryChange(need: Permission, change: Change, patience: Patience = 'waits'): Promise<ChangeResult> {
    const send = (): Promise<ChangeResult> =>
      this.call(need, () => this.calls.tryChange(change, this.patience && patience, this.patience, aboutJob))
    return this.patience === undefined ? send() : throughOutages(send, this.patience)
  }

  async change(need: Permission, change: Change): Promise<ChangeResult> {
    return succeeded(await this.tryChange(need, change))
  }

  /** A job that was removed while a worker had it counts as running until its lock is given back, or else until that expires. */
  async giveBackRemoved(receipt: string): Promise<void> {
    const body = { release: [{ receipt, counts: false }] }
    await this.ask('work', requestOf(routes.acknowledgeJobs, { params: this.params, body })).catch(() => {})
  }

  /** Makes all changes or none. Null: a note or a job has changed since it was read. */
  changeIf(need: Permission, conditions: Conditions, changes: Change[]): Promise<ChangeResult[] | null> {
    return this.call(
      need,
      async () =>
        (await this.#shared.inTurn(() => this.calls.changeIf(conditions, changes)))?.map(aboutJob) ?? null,
    )
  }

  /** For the event of something that is done. A full disk takes none, and must not fail what frees it. */
  async tell(event: string, fields: Record<string, string> = {}): Promise<void> {
    await this.change('manage', { publish: { event, fields } }).catch(
      error => error.code === 'KAFKA_STORAGE_ERROR' || Promise.reject(error),
    )
  }

  read(body: ReadBody): Promise<ReadAnswer> {
    return this.call('manage', () => this.#shared.read(body))
  }

  note(name: string): Promise<ReadNote | null> {
    return this.#notes.get(name)
  }

  /** With its data. */
  status(id: string): Promise<JobStatus | null> {
    return isPossibleId(`${id}`) ? this.#statuses.get(`${id}`) : Promise.resolve(null)
  }

  /** Throws if the user may not send. A remembered limit counts only if it is `needed` at least. */
  jobBytesMax(needed = 0): Promise<number> {
    return this.call('send', () => this.#shared.jobBytesMax(needed))
  }

  /** Undefined: no worker of this process runs the job. */
  claimOf(id: string): Claim | undefined {
    for (const claims of this.#shared.claims) if (claims.own(id) !== undefined) return claims.own(id)
    return undefined
  }

  /** A job that is missing has no children. */
  async children(body: ChildrenBody): Promise<ChildrenPage> {
    const none = { children: [], next: null, total: 0 }
    const ask = (lock: number | undefined): Promise<ChildrenPage> =>
      this.call(lock === undefined ? 'manage' : 'work', () =>
        this.#shared.inTurn(() => this.calls.children({ ...body, ...(lock !== undefined && { lock }) })),
      )
    if (!isPossibleId(body.id)) return none
    return ask(this.claimOf(body.id)?.lock)
      .catch(error => (error.code === 'LOCK_LOST' ? ask(undefined) : Promise.reject(error)))
      .catch(error => (error.code === 'UNKNOWN_JOB' ? none : Promise.reject(error)))
  }

  /** Resolves with what the cluster's clock has shown, at most, when that of this process showed `at`. */
  async clusterTimeOf(at: number): Promise<number> {
    const askedAt = Date.now()
    const { now } = await this.read({})
    const areAlike = askedAt <= now && now <= Date.now()
    return Math.max(0, Math.floor(areAlike ? at : at + now - askedAt))
  }
}

export function isPossibleId(id: string): boolean {
  return id !== '' && id.length <= STATUS_LIMITS.idLength
}

function aboutJob(result: ChangeResult): ChangeResult {
  return result.error !== undefined && ABOUT_JOB.includes(result.error.code) ? result : succeeded(result)
}
