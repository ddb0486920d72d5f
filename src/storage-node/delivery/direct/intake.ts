import { Ending } from '../../../shared/base/end-signal.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { LOCK_MS_MAX } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { DeliveredJob } from '../../../shared/protocol/peers/job-messages.ts'
import type { Beginning } from '../../../shared/protocol/peers/tracked-messages.ts'
import { INTAKE_WORKER, PASSED_MAX, READY_MAX } from '../../../shared/protocol/rest/job-limits.ts'
import { contentOf } from '../../../shared/protocol/rest/record-line.ts'
import { TRACKED_LIMITS } from '../../../shared/protocol/rest/tracked-limits.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { TakenInBy } from '../../queues/consumer-ends.ts'
import { MARKS } from '../../queues/table/turn.ts'
import type { Active, Queued } from '../../queues/tracked/status.ts'
import { withoutLimit } from '../job-store/capacity.ts'
import type { AdoptionContext, NoOwner } from '../job-store/changes/adoption.ts'
import { ownerOf, rejectionOf } from '../job-store/changes/adoption.ts'
import { carryOut } from '../job-store/changes/steps.ts'
import { jobIdOf } from '../job-store/job-id.ts'
import { beginningAt, runHeaderAmong } from '../job-store/job-record.ts'
import type { Store } from '../job-store/store.ts'
import type { OpenTransaction, Transaction } from '../job-store/transaction.ts'
import type { Routine } from '../schedule/routine.ts'
import { type End, type Entry, IntakeRow } from '../subscription/intake-row.ts'
import type { TopicBarriers } from '../subscription/topic-barriers.ts'
import { type Acknowledgement, askFinished, type JobPosition, type Leaders } from '../workers/leaders.ts'
import type { Receiver } from '../workers/receiver.ts'
import { findLost, type Lost, reopenLost } from './lost-jobs.ts'

const AT_ONCE = 200
const WAIT_MS = 5_000
const RETRY_MS = 250
/** It goes on for so long after a worker has asked. */
const WANTED_MS = 10_000
/** A deposed leader may lock records after its successor has given back all, and then die. */
const SETTLE_MS = 30_000

export type IntakeParts = {
  readonly store: Store
  readonly barriers: TopicBarriers
  readonly leaders: () => Leaders
  readonly receiver: () => Receiver
  readonly freeCapacity: (rows: number) => Promise<void>
  readonly hasWorkers: () => boolean
}

/**
 * For a direct queue without a subscription: one that was switched, or stored before level 22. It is the only worker of its share group. It gives each record a status, and accepts the record when that is committed. The
 * same commit names the record, so that it is passed over if it comes again, also when its job has finished and is gone by then.
 */
export class Intake {
  readonly routine: Routine
  readonly barriers: TopicBarriers
  readonly #parts: IntakeParts
  readonly #left = new Ending()
  #row: IntakeRow | null = null
  /** Records whose jobs a restore has lost, and that the group has still to hand out again. Null: this leader has not asked yet. */
  #lost: Lost | null = null
  /** The topic about which it has asked. */
  #topicId = ''
  /** The partitions that had no leader when the others were settled. */
  #away: readonly number[] = []
  /** True: records may be locked that no round will acknowledge. */
  #mayHoldRecords = true
  /** True: the node had no room for all records of the last round. */
  #lacksCapacity = false
  #settledAt = 0
  #wantedUntil = 0
  /** `waiting`: for records. `full`: for room among its jobs. */
  #state: 'idle' | 'busy' | 'waiting' | 'full' = 'idle'
  #looked = Promise.withResolvers<void>()

  constructor(parts: IntakeParts) {
    this.#parts = parts
    this.barriers = parts.barriers
    this.routine = parts.store.routine(parts.store.broker.clock, () => this.#run())
    // An earlier leader may have left records locked.
    if (parts.store.rowOf('intake') !== undefined) this.routine.runWithin(0)
  }

  stop(): void {
    this.#left.end()
    this.#looked.resolve()
  }

  /** Called when a worker asks. Returns a promise if the topic may have jobs that no round has looked at yet. */
  want(): Promise<void> | null {
    this.#wantedUntil = this.#parts.store.broker.clock.monotonic() + WANTED_MS
    if (this.#state === 'idle') {
      this.#state = 'busy'
      void this.routine.run()
    }
    return this.#state === 'busy' ? this.#looked.promise : null
  }

  /** Resolves when the records that it holds now have their statuses, or are given back. */
  async roundEnded(): Promise<void> {
    // A deposed leader runs no round.
    if (this.#state === 'busy' && this.#parts.store.schedule.isOurs) await this.#looked.promise
  }

  /** Called after each transaction. */
  written(): void {
    if (this.#state !== 'full' || this.#capacity < AT_ONCE) return
    this.#state = 'busy'
    void this.routine.run()
  }

  get #capacity(): number {
    const { table, keys } = this.#parts.store
    const passed = Math.min(PASSED_MAX, keys.lanes?.sums.stoppedTakenIn ?? 0)
    return READY_MAX + passed - table.countMarked('ready', MARKS.takenIn)
  }

  /** Resolves with a test for the records that have had their statuses. */
  async takenIn(): Promise<(job: Beginning) => boolean> {
    const row = await this.#load()
    return job => row.has(job)
  }

  async #load(): Promise<IntakeRow> {
    const loaded = this.#row ?? (await IntakeRow.load(this.#parts.store))
    this.#row ??= loaded
    return this.#row
  }

  /** For a job that is locked while the record which it was made of still waits. The removal of that record may get lost. */
  async passOver(transaction: OpenTransaction, { position, addedAt }: Queued | Active): Promise<void> {
    const row = await this.#load()
    row.write(transaction, { entries: [[position.partition, position.offset, addedAt]] })
  }

  async #run(): Promise<number> {
    try {
      return await this.#rounds()
    } catch (error) {
      this.#mayHoldRecords = true
      if (error instanceof DmqError) return RETRY_MS
      throw error
    } finally {
      if (this.#state !== 'full') this.#state = 'idle'
      this.#tellLooked()
    }
  }

  #tellLooked(): void {
    this.#looked.resolve()
    this.#looked = Promise.withResolvers()
  }

  async #rounds(): Promise<number> {
    const { store, hasWorkers } = this.#parts
    const { schedule, broker } = store
    this.#state = 'busy'
    for (let waitMs = 0; schedule.isOurs && !this.#left.aborted && store.target !== undefined; ) {
      if (store.rules.subscription !== null) break
      const { target } = store
      if (target.id !== this.#topicId) this.#lost = null
      this.#topicId = target.id
      this.#mayHoldRecords ||= this.#lost === null || broker.clock.monotonic() > this.#settledAt + SETTLE_MS
      this.#mayHoldRecords ||= this.#away.some(partition => this.#hasLeader(target, partition))
      if (this.#mayHoldRecords && !(await this.#settle(target))) return RETRY_MS
      if (this.#lost!.ranges.length > 0) this.#lost = await reopenLost(store, await this.#load(), this.#lost!)
      if (!store.rules.isDirect || (broker.clock.monotonic() > this.#wantedUntil && !hasWorkers())) break
      if (this.#capacity <= 0) {
        this.#state = 'full'
        break
      }
      const wanted = Math.min(AT_ONCE, this.#capacity)
      if (broker.writeFault !== null) return RETRY_MS
      const jobs = await this.#receive(target, wanted, waitMs)
      this.#state = jobs.length === 0 ? 'waiting' : 'busy'
      const isTaken = jobs.length === 0 || (await this.#takeInOrGiveBack(target, jobs))
      this.#lacksCapacity &&= jobs.length > 0
      await this.barriers.tookIn()
      this.#tellLooked()
      if (!isTaken) return RETRY_MS
      waitMs = jobs.length === 0 ? WAIT_MS : 0
    }
    return Number.POSITIVE_INFINITY
  }

  /** Gives back what the intake holds, and forgets the records that are accepted. Resolves with whether that is done. */
  async #settle(target: Topic): Promise<boolean> {
    const { store, leaders } = this.#parts
    const { id: topicId, rows } = target
    const group = store.queue
    const row = await this.#load()
    const away = [...rows.keys()].filter(partition => !this.#hasLeader(target, partition))
    const lost = this.#lost?.isWhole ? this.#lost : await findLost(store, target, away, row, READY_MAX)
    if (lost === UNKNOWN) return false
    this.#lost = lost
    // With this row, each later leader knows that it has to do the same.
    if (store.rowOf('intake') === undefined)
      await store.write(transaction =>
        row.write(transaction, { ends: lost.ranges.map(({ partition, first }) => [partition, first]) }),
      )
    await store.proveLeadership()
    const served = [...rows.keys()].filter(partition => !away.includes(partition))
    if ((await leaders().giveBack({ group, topicId, worker: INTAKE_WORKER, call: null }, served)) === UNKNOWN)
      return false
    this.#away = away
    const asked = row.entries.map(([partition, offset]) => ({ topicId, partition, offset }))
    const known = asked.filter(({ partition }) => partition < rows.length)
    const results = await askFinished(store.broker.peerClient, group, known)
    await this.#forget(asked.filter(one => (results[known.indexOf(one)] ?? 'finished') === 'finished'))
    this.#mayHoldRecords = false
    this.#settledAt = store.broker.clock.monotonic()
    return true
  }

  #hasLeader({ id: topicId }: Topic, partition: number): boolean {
    return this.#parts.store.broker.peerClient.leaderOf({ topicId, partition }) !== 'noLeader'
  }

  async #forget(accepted: readonly JobPosition[]): Promise<void> {
    if (accepted.length === 0) return
    const row = await this.#load()
    row.forget(accepted)
    await this.#parts.store.write(transaction => row.write(transaction), true)
  }

  #receive({ id: topicId }: Topic, max: number, waitMs: number): Promise<DeliveredJob[]> {
    const { store, receiver } = this.#parts
    const { awaited } = this.barriers
    // Records that wait behind a barrier must leave room for those that lift it.
    const isCrowded = this.#lacksCapacity || (store.keys.lanes?.sums.stoppedTakenIn ?? 0) > PASSED_MAX / 2
    return receiver().receive({
      ...(isCrowded && awaited.length > 0 && { partitions: [...awaited] }),
      group: store.queue,
      topicId,
      worker: INTAKE_WORKER,
      max,
      waitMs,
      // A lock that expires would use an attempt. The next leader gives them back.
      lockMs: LOCK_MS_MAX,
      request: '',
      isRepeat: false,
      left: this.#left,
      checkRights: () => {},
      isOutdated: () => !store.rules.isDirect,
    })
  }

  async #takeInOrGiveBack(target: Topic, jobs: readonly DeliveredJob[]): Promise<boolean> {
    const { store, leaders, freeCapacity } = this.#parts
    try {
      await freeCapacity(jobs.length)
      return await this.#takeIn(target, jobs, Math.max(0, store.capacity()))
    } catch (error) {
      // If this node leads no more, it runs no other round.
      void leaders().acknowledge(
        store.queue,
        jobs.map(job => acknowledgementOf(target.id, job, undefined)),
      )
      throw error
    }
  }

  /** Resolves with whether all are taken in and accepted. */
  async #takeIn({ id: topicId }: Topic, jobs: readonly DeliveredJob[], capacity: number): Promise<boolean> {
    const { store, leaders } = this.#parts
    this.#mayHoldRecords = true
    const row = await this.#load()
    const context = {
      wasTakenIn: await this.takenIn(),
      turnOf: await this.barriers.turns(),
    }
    const results = new Map<DeliveredJob, NoOwner>()
    this.#lacksCapacity = capacity < jobs.length
    const needed = this.#lacksCapacity ? await this.barriers.neededAmong(jobs) : []
    const left = needed.length > 0 ? needed : jobs.slice(0, Math.max(0, capacity))
    // While lost records may be left, the row stays where it is: the next leader has to find them too.
    const advances = this.#lost!.isWhole && this.#lost!.ranges.length === 0
    const round = row.round + Number(advances)
    await store.committed(async () => {
      while (left.length > 0)
        await store.writeMany(async transaction => {
          const taken: Entry[] = []
          transaction.reserve(row.bytesWith(left.length))
          do {
            const job = left[0]!
            // The rest is given back, and comes again when its barrier knows the partition.
            if (context.turnOf(job) === null) {
              left.length = 0
              break
            }
            const savepoint = transaction.savepoint()
            const taking = transaction.run(own =>
              takeIn(own, beginningOf(job), { ...context, takeRow: () => withoutLimit(own)(1) === null }),
            )
            const begun = taking instanceof Promise ? await taking : taking
            const fits = transaction.keepIfItFits(savepoint)
            if (!fits && !transaction.isEmpty) break
            results.set(left.shift()!, fits ? begun : 'untracked')
            if (results.get(job) === 'accept') taken.push([job.partition, job.offset, job.timestamp])
          } while (left.length > 0)
          const ends = advances ? endsOf(results.keys(), store.rules.isOrdered) : []
          row.write(transaction, { entries: taken, ends, round })
        })
    })

    const by = { schedule: store.schedule.held.topicId, round }
    const acknowledgements = jobs.map(job => acknowledgementOf(topicId, job, results.get(job), by))
    const applied = await leaders().acknowledge(store.queue, acknowledgements)
    const accepted = acknowledgements.filter(({ type }, i) => type === 'accept' && applied[i] === 'applied')
    await this.#forget(accepted)
    this.#mayHoldRecords = applied.some(result => result !== 'applied')
    return results.size === jobs.length && !applied.includes(UNKNOWN)
  }
}

/** The job of the record waits in the schedule from now on, so the record is to be accepted. */
function takeIn(transaction: Transaction, record: Beginning, context: AdoptionContext): NoOwner {
  const owner = ownerOf(transaction, record, context)
  if (typeof owner === 'string') return owner
  carryOut(transaction, owner.status, { type: 'takeIn' })
  return 'accept'
}

/** A round begins with the first unfinished record of a partition. In an ordered queue it leaves out those that wait for their keys. */
function endsOf(jobs: Iterable<DeliveredJob>, isOrdered: boolean): End[] {
  const ends = new Map<number, number>()
  for (const { partition, offset } of jobs)
    if (!isOrdered || (ends.get(partition) ?? offset) === offset) ends.set(partition, offset + 1)
  return [...ends]
}

function acknowledgementOf(
  topicId: string,
  job: DeliveredJob,
  begun: NoOwner | undefined,
  takenInBy?: TakenInBy,
): Acknowledgement {
  const { partition, offset, stateEpoch, lock } = job
  const claim = { topicId, partition, offset, stateEpoch, lock }
  if (begun === undefined) return { ...claim, type: 'giveBack' }
  if (begun === 'accept') return { ...claim, type: 'accept', countsAs: 'none', takenInBy }
  const reason =
    begun === 'reject'
      ? rejectionOf(job.headers)
      : `the direct queue cannot take it in: it is too large for the schedule, or its id is empty or has over ${TRACKED_LIMITS.idLength} characters`
  return { ...claim, type: 'reject', reason }
}

function beginningOf(job: DeliveredJob): Beginning {
  const { timestamp } = job
  const headers = job.headers.map(({ name, value }) => ({ name: name.toString(), value: contentOf(value) }))
  return {
    ...beginningAt(job, jobIdOf(headers, job), runHeaderAmong(headers)),
    record: { key: contentOf(job.key), value: contentOf(job.value), headers, timestamp },
  }
}
