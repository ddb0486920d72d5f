import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { PREFER_PARTIAL } from 'dmq-wire/rest/job-limits'
import type { AcknowledgeAnswer, AcknowledgeBody, ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { excused } from '../excuses.ts'
import type { Delivery, DeliveryInvariants } from '../invariants/deliveries.ts'
import { violated } from '../invariants/violation.ts'
import { headerOf } from './queue-calls.ts'

/** The first is shorter than a node's own patience, so that repeats meet requests that are still under way. */
const TIMEOUTS_MS = [1_500, 1_500, 8_000]
const TRIES = 3
/** Errors that a request may meet while nodes fail, or have old metadata. */
const PASSING = [503, 504]

type Held = { readonly receipt: string; readonly delivery: Delivery; readonly judge: DeliveryInvariants }
type Said = { readonly body: AcknowledgeBody; readonly heard: (answer: AcknowledgeAnswer) => void }
type Answer = AcknowledgeAnswer & { readonly records?: readonly ReceivedJob[] }

/** `judges`: one for each partition of the queue's topic. */
export type WorkerPlan = {
  readonly queue: string
  readonly judges: readonly DeliveryInvariants[]
  readonly thinkMs: number
  readonly lockMs: number
  readonly backoffMs: number
}

/** A worker over HTTP, whose jobs are events. It asks any node, and does everything that a worker may: it also forgets jobs, and is late. */
export class Worker {
  readonly #run: BrokerRun
  readonly #chance: Chance
  readonly #plan: WorkerPlan
  #name: string
  #requests = 0
  #isCareful = false
  /** The outcomes that go with the next receive. */
  #unsaid: Said | null = null

  constructor(run: BrokerRun, chance: Chance, plan: WorkerPlan) {
    this.#run = run
    this.#chance = chance
    this.#plan = plan
    this.#name = chance.uuid()
  }

  /** Receives once, and deals with those jobs. `isCareful`: it accepts them at once. */
  async work(isCareful: boolean): Promise<void> {
    this.#isCareful = isCareful
    const [run, chance, { thinkMs, lockMs }] = [this.#run, this.#chance, this.#plan]
    const held = await this.#receive(this.#unsaid)
    this.#unsaid = null
    await run.sleep(chance.exponential(thinkMs))
    if (held.length === 0) return
    if (this.#isCareful) return this.#acknowledge(this.#outcomesOf(held))
    if (chance.happens(0.04)) return this.#leave()
    if (chance.happens(0.05)) return
    while (chance.happens(0.1)) {
      await run.sleep(chance.between(0, 1.2 * lockMs))
      if (chance.happens(0.8)) await this.#acknowledge(this.#renewalOf(held))
    }
    if (chance.happens(0.3)) this.#unsaid = this.#outcomesOf(held)
    else await this.#acknowledge(this.#outcomesOf(held))
  }

  async #receive(unsaid: Said | null): Promise<Held[]> {
    const [run, chance] = [this.#run, this.#chance]
    const asked = {
      worker: this.#name,
      max: chance.pick([1, 2, 6]),
      waitMs: chance.pick([0, 200, 700]),
      requestId: `${++this.#requests}`,
      ...unsaid?.body,
    }
    let dropped: Held[] = []
    for (let tries = 0; tries < TRIES; tries++) {
      const askedAt = run.timeline.now
      const answer = await this.#post('receive', { ...asked, isRepeat: tries > 0 })
      if (answer === null) continue
      unsaid?.heard(answer)
      const held = answer.records!.map(job => this.#take(job, askedAt))
      if (held.length > asked.max && !excused('repeat-gives-more-jobs', tries > 0))
        violated('Q5', `${held.length} jobs come where ${asked.max} were asked for`)
      if (held.some(({ receipt }) => dropped.some(one => one.receipt === receipt)))
        run.coverage.add('jobsRecalled')
      // The response is lost on its last metres.
      if (this.#isCareful || held.length === 0 || !chance.happens(0.1)) return held
      dropped = held
      // Nobody runs these jobs. A repeat gets them again, and their locks begin anew.
      for (const { judge, delivery } of dropped) judge.ending(delivery, false)
    }
    return []
  }

  #take(job: ReceivedJob, askedAt: number): Held {
    const { timeline, coverage } = this.#run
    const { receipt, value, deliveryCount: count, lockMs } = job
    const [partition, offset] = headerOf(job, SCHEDULE_HEADERS.runId).split(/\D/).map(Number)
    const judge = this.#plan.judges[partition!]!
    const delivery = {
      offset: offset!,
      value: `${value}`,
      count,
      askedAt,
      gotAt: timeline.now,
      holder: this.#name,
      lock: receipt,
      heldUntil: judge.lockEnd(askedAt, lockMs),
    }
    if (judge.delivered(delivery)) coverage.add('backoffsKept')
    if (count > 1) coverage.add('jobsDeliveredAgain')
    return { receipt, delivery, judge }
  }

  #outcomesOf(held: readonly Held[]): Said {
    const [run, chance] = [this.#run, this.#chance]
    const sentAt = run.timeline.now
    const all = held.map(one => {
      const type =
        this.#isCareful || chance.happens(0.6)
          ? 'accept'
          : chance.pick(['release', 'release', 'release', 'giveBack', 'reject'])
      const { heldUntil } = one.delivery
      one.judge.ending(one.delivery, type === 'accept')
      return { ...one, type, heldUntil, delayMs: chance.pick([undefined, undefined, 0, 2_000]) }
    })
    const ofType = (...types: string[]) => all.filter(({ type }) => types.includes(type))
    const body = {
      accept: ofType('accept').map(({ receipt }) => receipt),
      reject: ofType('reject').map(({ receipt }) => ({ receipt, reason: 'no good' })),
      release: ofType('release', 'giveBack').map(({ receipt, type, delayMs }) => ({
        receipt,
        counts: type === 'release',
        ...(delayMs === undefined ? {} : { delayMs }),
      })),
    }
    const heard = ({ lost, undecided = [] }: AcknowledgeAnswer): void => {
      const { now } = run.timeline
      for (const { receipt, delivery, judge, type, heldUntil, delayMs = this.#plan.backoffMs } of all)
        if (undecided.includes(receipt)) run.coverage.add('receiptsUndecided')
        else if (lost.includes(receipt)) {
          run.coverage.add('receiptsLost')
          if (type === 'accept') judge.refused(delivery)
          judge.lost(delivery, heldUntil, now, type !== 'accept')
        } else if (type === 'accept' || type === 'reject') {
          judge.finished(delivery, now, type === 'accept')
          run.coverage.add('jobsAccepted')
        } else if (type === 'release' && now < heldUntil) judge.released(delivery, sentAt, delayMs, now)
    }
    return { body, heard }
  }

  #renewalOf(held: readonly Held[]): Said {
    const run = this.#run
    const sentAt = run.timeline.now
    const heard = ({ lost, undecided = [] }: AcknowledgeAnswer): void => {
      for (const { receipt, delivery, judge } of held)
        if (lost.includes(receipt)) judge.lost(delivery, delivery.heldUntil, run.timeline.now)
        else if (!undecided.includes(receipt)) {
          delivery.heldUntil = judge.lockEnd(sentAt, this.#plan.lockMs)
          run.coverage.add('locksRenewed')
        }
    }
    return { body: { renew: held.map(({ receipt }) => receipt) }, heard }
  }

  async #leave(): Promise<void> {
    for (const judge of this.#plan.judges) judge.left(this.#name)
    await this.#acknowledge({ body: { leave: { worker: this.#name } }, heard() {} })
    this.#name = this.#chance.uuid()
  }

  async #acknowledge({ body, heard }: Said): Promise<void> {
    for (let tries = 0; tries < TRIES; tries++) {
      const answer = await this.#post('acknowledge', body)
      if (answer !== null) return heard(answer)
    }
  }

  /** Null: there is no answer, or one that says to try again. */
  async #post(path: string, body: object): Promise<Answer | null> {
    const run = this.#run
    const { id } = this.#chance.pick(run.world.machines)
    // Only a worker that asks for them is told of undecided receipts.
    const headers = this.#chance.happens(0.5) ? PREFER_PARTIAL : {}
    const request = {
      method: 'POST',
      path: `/api/v1/storage/queues/${this.#plan.queue}/${path}`,
      body: JSON.stringify(body),
      headers,
    }
    const answer = await run.records.ask(id, request, this.#chance.pick(TIMEOUTS_MS))
    run.trace.note(id, path, () => `${request.body} -> ${JSON.stringify(answer)}`)
    if (answer?.status === 200) return answer.body as Answer
    if (answer !== null && !PASSING.includes(answer.status))
      violated('Q6', `${path} is refused: ${JSON.stringify(answer.body)}`)
    await run.sleep(this.#chance.exponential(50))
    return null
  }
}
