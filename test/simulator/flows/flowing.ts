import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { ChildrenPage } from 'dmq-wire/rest/flow-schemas'
import type { ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import { anyStateOf } from 'dmq-wire/rest/status-limits'
import { ownConfigOf } from '../../../src/shared/metadata/config-owners.ts'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerPlan } from '../brokers/plan.ts'
import { excused } from '../excuses.ts'
import { FlowInvariants, type FlowJob, jobsIn, runIdIn } from '../invariants/flows.ts'
import { violated } from '../invariants/violation.ts'
import { HISTORY_MS_MIN } from '../job-internals.ts'
import { changeAll, redrive } from '../queues/bulk-changes.ts'
import { DEAD_LETTER_TOPIC } from '../queues/create-queue.ts'
import type { Client } from '../queues/queue-calls.ts'
import { LOCK_MS, QueueLayer } from '../queues/queue-layer.ts'
import type { RestoredCluster } from '../restores/restored-cluster.ts'
import { QueueBackup } from './queue-backup.ts'
import { finishRestoredFlows, type RestoredQueues } from './restored-flows.ts'
import { isStored, runShortOfMemory, SHORTAGE_MS_MAX, SPARE_ROWS } from './shortage.ts'
import { DRAIN_MS, statusOf, unrestOf } from './unrest.ts'

const QUEUES = ['flows-a', 'flows-b']
const WITH_LETTERS = { [DEAD_LETTER_TOPIC]: 'dlq.flows' }
const WORKERS = 3
/** A shortage waits no longer for its flow. */
const STORED_MS = 100
const ENDS = ['fails', 'fails', 'isLate', 'crashes', ...Array<string>(14).fill('completes')]

/** Flows over two queues, whose jobs fail, stall, add children, and are retried, redriven, cancelled, removed and purged. */
export class Flowing extends QueueLayer {
  readonly restoredTopics = QUEUES.flatMap(queue => [queue, queueLogNameOf(queue)])
  readonly #judge = new FlowInvariants(() => this.run.timeline.now)
  /** The purges that may still take effect. */
  #purges = 0
  readonly #isCopied: boolean
  #backups: readonly QueueBackup[] = []
  #hasLetters = false
  #hasShortages: boolean

  /** `isAlone`: the run has no other queues, whose judges count on room. */
  constructor({ isCopied, isAlone }: { readonly isCopied: boolean; readonly isAlone: boolean }) {
    super()
    this.#isCopied = isCopied
    this.#hasShortages = isAlone
  }

  override plan(plan: BrokerPlan, chance: Chance): BrokerPlan {
    return { ...super.plan(plan, chance), spareRows: SPARE_ROWS }
  }

  override async prepare(): Promise<void> {
    const { chance } = this
    this.#hasShortages &&= chance.happens(0.6)
    // Both queues share the topic, so it could not be deleted and restored with one of them.
    this.#hasLetters = !this.#isCopied && chance.happens(0.5)
    await super.prepare()
  }

  protected configs(): Record<string, Record<string, string>> {
    return Object.fromEntries(QUEUES.map(queue => [queue, this.#hasLetters ? WITH_LETTERS : {}]))
  }

  protected begin(): void {
    const purges = this.chance.happens(0.25)
    for (let i = 0; i < 2; i++) this.loop('sending', 700, client => this.#add(client))
    this.loop('sending', 500, () => this.#operate(purges))
    // A redrive sends links again, and would hide that a parent was stuck.
    if (this.chance.happens(0.6)) this.loop('sending', 1_000, () => this.#redrive())
    if (this.#hasShortages) this.loop('sending', 2_500, client => this.#runShort(client))
    for (const queue of QUEUES)
      for (let i = 0; i < WORKERS; i++) this.loop('working', 10, client => this.#work(queue, client))
    if (this.#isCopied)
      this.#backups = QUEUES.map(queue => new QueueBackup(this.run, this.chance.fork(), this, queue))
  }

  #draw(id: string, levels: number): FlowJob {
    const { chance } = this
    const count = levels === 2 || (levels === 1 && chance.happens(0.25)) ? chance.between(1, 3) : 0
    return {
      id,
      queue: chance.pick(QUEUES),
      ifFailed: chance.pick(['failParent', 'failParent', 'failParent', 'wait', 'ignore', 'drop'] as const),
      children: Array.from({ length: count }, (_, i) => this.#draw(`${id}.${i}`, levels - 1)),
      addsChildren: levels > 0 && chance.happens(0.15),
    }
  }

  #drawRoot(): FlowJob {
    return this.#draw(`f${this.#judge.flows.length}`, 2)
  }

  /** Most children are not kept, so that only their reports know that they have run. */
  #descendantsOf(children: readonly FlowJob[]): Descendant[] {
    const all: Descendant[] = []
    const add = ({ id, queue, ifFailed, children }: FlowJob, under?: number): void => {
      const kept = this.chance.happens(0.7) && { keepCompleted: { count: 0 } }
      const job = { id, queue, ifFailed, value: id, attempts: this.chance.between(1, 2), ...kept }
      const index = all.push({ ...job, ...(under !== undefined && { under }) }) - 1
      for (const child of children) add(child, index)
    }
    for (const child of children) add(child)
    return all
  }

  async #add(client: Client, root = this.#drawRoot()): Promise<void> {
    const add = { id: root.id, value: root.id, attempts: 2, descendants: this.#descendantsOf(root.children) }
    this.#judge.adding(root, this.#purges > 0)
    for (; ; await this.sleep(500)) {
      const [{ id, error } = {}] = await this.calls.change(root.queue, client, [{ add }])
      if (id !== undefined) break
      if (error?.code === 'SCHEDULE_FULL') this.run.coverage.add('flowsRefusedForRoom')
    }
    const status = await statusOf(this.calls, root)
    if (status !== null) this.#judge.hasRunId(root.id, status.runId)
    this.run.coverage.add('flowsAdded')
  }

  async #work(queue: string, client: Client): Promise<void> {
    const askedAt = this.run.timeline.now
    const asked = { worker: client.id, max: 1, waitMs: 1_000, requestId: this.chance.uuid() }
    for (const job of (await this.calls.ask<{ records: ReceivedJob[] }>(queue, 'receive', asked)).records) {
      const { id, lock, children } = job.status!
      const end = (how: Omit<ChangeOf<'end'>, 'id' | 'lock'>) =>
        this.calls.change(queue, client, [{ end: { id, lock: lock!, ...how } }])
      this.#judge.began(id, askedAt)
      this.#judge.hasRunId(id, runIdIn(job.headers))
      if (children !== undefined) await this.#readChildren(queue, id, lock!)

      const how = this.phase === 'draining' ? 'completes' : this.chance.pick(ENDS)
      await this.sleep((how === 'isLate' ? LOCK_MS : 0) + this.chance.exponential(20))
      if (how === 'crashes') continue
      // A cancel takes any time to reach a child. One that it never stops keeps its flow from coming to rest.
      if (this.#judge.isCancelled(id)) await end({ outcome: 'postponed', delayMs: LOCK_MS })
      else if (how === 'fails') await end({ outcome: 'released', reason: 'no good' })
      else if (this.#judge.job(id).addsChildren && (children?.waits ?? 0) === 0) {
        const child = this.#draw(`${id}+${lock}`, 0)
        this.#judge.addingBelow(id, child)
        const [{ error } = {}] = await end({ outcome: 'waiting', descendants: this.#descendantsOf([child]) })
        if (error === undefined) this.run.coverage.add('childrenAddedByHandlers')
        else if (error.code === 'SCHEDULE_FULL' || error.code === 'NO_ROOM_FOR_CHILDREN') {
          this.run.coverage.add('handlersRefusedForRoom')
          await end(
            error.code === 'SCHEDULE_FULL'
              ? { outcome: 'postponed', delayMs: 500 }
              : { outcome: 'failed', reason: error.code },
          )
        }
      } else {
        const result = `${id} by lock ${lock}`
        this.#judge.completing(id, result)
        if ((await end({ outcome: 'completed', result }))[0]!.error === undefined) this.#judge.completed(id)
      }
    }
  }

  async #readChildren(queue: string, id: string, lock: number): Promise<void> {
    const page = await this.calls.askOnce<ChildrenPage>('POST', `queues/${queue}/tracked/children`, {
      id,
      lock,
    })
    if (page === null) return
    this.#judge.toldOf(id, page.children)
    this.run.coverage.add('parentsRun')
  }

  async #operate(purges: boolean): Promise<void> {
    const { chance, calls } = this
    const { flows } = this.#judge
    if (flows.length === 0) return
    const flow = chance.pick(flows.slice(-8))
    const [action, counter] = chance.pick([
      ['retry', 'flowsRetried'],
      ['retry', 'flowsRetried'],
      ['retry', 'flowsRetried'],
      ['flow/cancel', 'flowsCancelled'],
      ['flow/cancel', 'flowsCancelled'],
      ['remove', 'flowJobsRemoved'],
    ] as const)
    if (purges && chance.happens(0.15)) return this.#purge()
    const { queue, id } =
      action === 'remove' || chance.happens(0.3) ? chance.pick(jobsIn(flow.root)) : flow.root
    flow.isPruned ||= action !== 'retry'
    flow.isBroken ||= action === 'remove' && id === flow.root.id
    flow.hasOrphans ||= action === 'remove'
    if (action === 'retry') flow.cancelledAt = Number.POSITIVE_INFINITY
    const done = await calls.askOnce<{ isChanged: boolean }>('POST', `queues/${queue}/${action}`, { id })
    flow.isRetryInDoubt ||= action === 'retry' && done === null
    if (done?.isChanged !== true) return
    this.run.coverage.add(counter)
    if (action === 'flow/cancel' && id === flow.root.id) flow.cancelledAt = this.run.timeline.now
  }

  async #redrive(queue = this.chance.pick(QUEUES)): Promise<void> {
    const { chance, calls, run } = this
    if (chance.happens(0.3)) return void (await changeAll(calls, queue, 'retry', 'dead'))
    const { reopened, cancelled } = await redrive(run, queue)
    if (reopened > 0) run.coverage.add('flowsRedriven')
    if (cancelled > 0) run.coverage.add('cancelledFlowsLeftOut')
  }

  /** It begins when a flow with many children is stored, and those are still to come. */
  async #runShort(client: Client): Promise<void> {
    const root = this.#drawRoot()
    const children = Array.from({ length: 6 * SPARE_ROWS }, (_, i) => this.#draw(`${root.id}.${i}`, 0))
    await Promise.all([this.#add(client, { ...root, children }), this.#runShortBehind(root)])
  }

  async #runShortBehind(root: FlowJob): Promise<void> {
    for (let ms = 0; ms < STORED_MS && !isStored(this.run, root.id); ms++) await this.sleep(1)
    const { flows } = this.#judge
    const oldBefore = this.run.timeline.now + SHORTAGE_MS_MAX - HISTORY_MS_MIN
    for (const flow of flows)
      if (excused('history-gives-way', flow.sentAt < oldBefore, flow.root.id))
        flow.isPruned = flow.isBroken = true
    await runShortOfMemory(this.run, this.chance, this)
  }

  /** One without a response may take effect at any later time. */
  async #purge(): Promise<void> {
    this.#purges += 1
    for (const flow of this.#judge.flows) flow.isPruned = flow.isBroken = true
    const state = this.chance.pick(['available', 'blocked', 'running'] as const)
    if (!(await changeAll(this.calls, this.chance.pick(QUEUES), 'purge', state))) return
    this.#purges -= 1
    this.run.coverage.add('flowQueuesPurged')
  }

  /** A retry sends links again, and would hide that a parent was stuck. So the flows have to come to rest by themselves first. */
  protected async drain(): Promise<void> {
    await this.#untilAtRest()
    await this.#redrive()
    await this.#untilAtRest()
    for (const flow of this.#judge.flows) {
      const { root, isBroken } = flow
      const left = this.#judge.isCancelled(root.id) ? await statusOf(this.calls, root) : null
      if (left !== null && left.state !== 'completed' && !left.isCancelled)
        violated('Q28', `${root.id} was cancelled by ${flow.cancelledAt}, and is ${JSON.stringify(left)}`)
      flow.cancelledAt = Number.POSITIVE_INFINITY
      if (isBroken) {
        excused('broken-flow-unfinished', !this.#judge.isCompleted(root.id), root.id)
        continue
      }
      const stateOfRoot = async () => {
        const status = await statusOf(this.calls, root)
        return status && anyStateOf(status)
      }
      for (let retries = 0; (await stateOfRoot()) !== 'completed'; retries++) {
        if (retries === 3 || (await stateOfRoot()) === null)
          violated('Q24', `${root.id} is ${await stateOfRoot()} after ${retries} retries without a fault`)
        excused('flow-needs-more-retries', retries > 0, root.id)
        await this.calls.ask(root.queue, 'retry', { id: root.id })
        await this.#untilAtRest(root)
      }
      this.run.coverage.add('flowsCompleted')
    }
  }

  async #untilAtRest(only?: FlowJob): Promise<void> {
    const { timeline } = this.run
    const roots = only === undefined ? this.#judge.flows.map(({ root }) => root) : [only]
    const end = timeline.now + DRAIN_MS
    for (const job of roots.flatMap(jobsIn).reverse())
      for (let why = await unrestOf(this.calls, job); why !== null; why = await unrestOf(this.calls, job)) {
        if (timeline.now > end)
          violated(
            this.#judge.isCancelled(job.id) ? 'Q28' : 'Q24',
            `not within ${DRAIN_MS} ms of peace: ${why}`,
          )
        await this.sleep(200)
      }
  }

  /** Restores some queues from their backups. The others stay as they are at the end. */
  async settle(): Promise<void> {
    if (this.#backups.length === 0) return
    const { run, chance, calls } = this
    const chosen = chance.shuffled(this.#backups).slice(chance.between(0, 1))
    const restore = async (): Promise<void> => {
      await Promise.all(this.#backups.map(backup => backup.taken))
      for (const backup of chosen) await backup.deleteQueue()
      for (const backup of chosen) await backup.restore()
      const queues = {
        ask: calls.ask.bind(calls),
        askOnce: calls.askOnce.bind(calls),
        timeline: run.timeline,
        pass: this.sleep.bind(this),
      }
      await Promise.all([
        this.#hasShortages && runShortOfMemory(run, chance, this),
        finishRestoredFlows(queues, QUEUES, this.#judge, () => run.coverage.add('copiedParentsRun')),
      ])
    }
    await this.runToEnd(restore(), 'the restored flows come to rest')
  }

  async restored(cluster: RestoredCluster): Promise<void> {
    // The snapshot of the metadata is from before an upgrade.
    if (!QUEUES.every(name => ownConfigOf(cluster.image!.cluster, { kind: 'group', name }))) return
    const queues: RestoredQueues = {
      ask: (queue, path, body) => cluster.askBroker('POST', `/queues/${queue}/${path}`, body),
      askOnce: (method, path, body = {}) => cluster.askBrokerOnce(method, `/${path}`, body),
      timeline: cluster.timeline,
      pass: ms => cluster.pass(ms),
    }
    await finishRestoredFlows(queues, QUEUES, this.#judge, () => this.run.coverage.add('restoredParentsRun'))
  }
}
