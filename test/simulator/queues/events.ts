import type { ChangedJob } from 'dmq-wire/rest/one-job-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerPlan } from '../brokers/plan.ts'
import { DeliveryInvariants, lettersIn } from '../invariants/deliveries.ts'
import { violated } from '../invariants/violation.ts'
import { type Config, DEAD_LETTER_TOPIC } from './create-queue.ts'
import { type Missing, QueueLayer } from './queue-layer.ts'
import { Senders } from './senders.ts'
import { jumpClock, QueueSkew, withKnownSkew, withSkew } from './skew.ts'
import { Worker } from './worker.ts'

const QUEUE = 'jobs'
const LETTERS = 'dlq.jobs'

function drawPlan(chance: Chance) {
  return {
    partitions: chance.between(1, 3),
    // Retention waits for the queue's cursor.
    cleanup: chance.pick<Config>([{}, { 'retention.ms': '1' }]),
    isOrdered: chance.happens(0.4),
    keys: chance.pick([2, 8]),
    deliveriesMax: chance.pick([1, 2, 3, 3, 5]),
    locksMax: chance.pick([3, 20, 2_000]),
    lockMs: chance.pick([1_000, 4_000]),
    backoffMs: chance.pick([0, 1_500, 5_000]),
    workers: chance.between(3, 6),
    thinkMs: chance.pick([20, 60]),
    retries: chance.happens(0.6),
    pauses: chance.happens(0.3),
  }
}

/** A dead job that was retried at a time, and had so many letters. It has to come again, or to get another letter. */
type Retried = {
  readonly partition: number
  readonly offset: number
  readonly letters: number
  readonly at: number
}

/** A queue whose jobs are the events of its topic, some of them delayed. Its workers do all that workers over HTTP may do. */
export class EventJobs extends QueueLayer {
  #plan!: ReturnType<typeof drawPlan>
  #senders!: Senders
  #judges: readonly DeliveryInvariants[] = []
  readonly #retried: Retried[] = []

  override plan(plan: BrokerPlan, chance: Chance): BrokerPlan {
    this.#plan = drawPlan(chance)
    return withKnownSkew(super.plan(plan, chance), chance)
  }

  protected override get topic() {
    return this.#plan
  }

  protected configs(): Record<string, Config> {
    const plan = this.#plan
    return {
      [QUEUE]: {
        'share.delivery.count.limit': `${plan.deliveriesMax}`,
        'share.partition.max.record.locks': `${plan.locksMax}`,
        'share.record.lock.duration.ms': `${plan.lockMs}`,
        'share.release.backoff.ms': `${plan.backoffMs}`,
        'dmq.share.order': plan.isOrdered ? 'key' : 'none',
        'dmq.share.dead.holds.key': 'false',
        [DEAD_LETTER_TOPIC]: LETTERS,
      },
    }
  }

  protected begin(): void {
    const { run, truth, chance } = this
    const plan = this.#plan
    run.trace.note(0, 'plan', () => JSON.stringify(plan))
    const rules = withSkew(plan, new QueueSkew(run))
    this.#judges = truth
      .placesOf(QUEUE)
      .map(
        place => new DeliveryInvariants(`${QUEUE}/${place.partition}`, rules, () => truth.committed(place)),
      )
    this.#senders = new Senders(run, chance.fork(), { ...plan, topic: QUEUE, keylessShare: 0.2 })
    const [now, later] = [this.newProducer(), this.newProducer()]
    this.loop('sending', 250, () => this.#senders.send(now))
    this.loop('sending', 250, () => this.#senders.delay(later))
    this.loop('sending', 1_000, () => this.#operate())
    for (let i = 0; i < plan.workers; i++) {
      const worker = new Worker(run, chance.fork(), { ...plan, queue: QUEUE, judges: this.#judges })
      this.loop('working', 0, () => worker.work(this.phase === 'draining'))
    }
  }

  get #letters(): ReadonlyMap<string, number> {
    return lettersIn(this.truth, LETTERS)
  }

  async #operate(): Promise<void> {
    const { run, chance } = this
    if (!this.isAtPeace && chance.happens(0.5)) jumpClock(run, chance)
    for (let i = 0; this.#plan.retries && i < 3; i++) await this.#retry()
    if (this.#plan.pauses && chance.happens(0.3))
      await run.operator.ask('POST', `/queues/${QUEUE}/${chance.happens(0.3) ? 'pause' : 'resume'}`)
  }

  async #retry(): Promise<void> {
    const { run } = this
    const partition = this.chance.between(0, this.#judges.length - 1)
    const [judge, letters] = [this.#judges[partition]!, this.#letters]
    const committed = this.truth.committed({ topic: QUEUE, partition })
    const offset = committed.findLastIndex(
      ({ record }, at) => letters.has(record.value) && !judge.isRetried(at),
    )
    if (offset < 0) return

    const at = run.timeline.now
    judge.retrying(offset)
    const which = { runId: `${partition}-${offset}` }
    const done = await this.calls.askOnce<ChangedJob>('POST', `queues/${QUEUE}/retry`, which)
    if (done?.isChanged !== true) return
    run.coverage.add('deadJobsRetried')
    this.#retried.push({ partition, offset, letters: letters.get(committed[offset]!.record.value)!, at })
  }

  protected async drain(): Promise<void> {
    await this.untilNothingIsMissing(() => this.#missing())
    const letters = this.#letters
    for (const judge of this.#judges) {
      judge.checkAcceptedAreNotDead(value => letters.has(value))
      judge.excuseDoubts(value => letters.has(value))
    }
    for (const { partition, offset, at, letters: before } of this.#retried) {
      const { value } = this.truth.committed({ topic: QUEUE, partition })[offset]!.record
      if (letters.get(value) === before && !this.#judges[partition]!.hasRunSince(offset, at))
        violated('Q6', `${partition}-${offset} was retried, and neither came again nor got a letter`)
    }
    if (letters.size > 0) this.run.coverage.add('lettersWritten')
    this.run.coverage.add('queuesDrained')
  }

  async #missing(): Promise<Missing | null> {
    // Each time, since a pause without a response may come late.
    if (this.#plan.pauses) await this.run.operator.ask('POST', `/queues/${QUEUE}/resume`)
    const delayed = await this.#senders.missing()
    if (delayed !== null) return ['Q6', delayed]
    const view = await this.calls.askOnce<QueueView>('GET', `queues/${QUEUE}`)
    if (!view?.isComplete || view.lag > 0) return ['Q6', `the queue ${QUEUE} is ${JSON.stringify(view)}`]
    const letters = this.#letters
    for (const [partition, judge] of this.#judges.entries()) {
      const lost = judge.unfinished(value => letters.has(value))
      if (lost.length > 0)
        return ['Q6', `${QUEUE} has lost the offsets ${lost.slice(0, 10)} of partition ${partition}`]
    }
    return null
  }
}
