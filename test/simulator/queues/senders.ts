import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { produce } from '../../../src/shared/protocol/kafka/apis/produce.ts'
import { batchWith, type KeyAndValue } from '../../../src/shared/protocol/kafka/records.ts'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerRun } from '../brokers/run.ts'
import type { KafkaClient, Place } from '../clients/kafka-client.ts'
import { Truth } from '../copies/truth.ts'
import { violated } from '../invariants/violation.ts'
import { skewMsOf } from './skew.ts'

const LOOK_EVERY_MS = 50
const TIMEOUT_MS = 2_500

export type SenderPlan = {
  readonly topic: string
  readonly partitions: number
  readonly keys: number
  readonly keylessShare: number
}

/** One version of a delayed record. Times are those of the world. */
type Delayed = {
  /** It is due no earlier, by the clock of any node. */
  readonly earliest: number
  /** `must`: it was acknowledged, and nothing has replaced it. `never`: it was replaced or cancelled in time. */
  comes: 'must' | 'may' | 'never'
  hasCome: boolean
}

/** Those who write records to a topic, for now and for later, and the judge of the latter. */
export class Senders {
  readonly #run: BrokerRun
  readonly #chance: Chance
  readonly #plan: SenderPlan
  readonly #truth: Truth
  /** By the value, which no other record has. */
  readonly #delayed = new Map<string, Delayed>()
  /** The records of each partition up to here were looked at. */
  readonly #seen = new Map<number, number>()
  #values = 0

  constructor(run: BrokerRun, chance: Chance, plan: SenderPlan) {
    this.#run = run
    this.#chance = chance
    this.#plan = plan
    this.#truth = new Truth(run)
    this.#lookLater()
  }

  #drawKey(): Buffer {
    return Buffer.from(`k${this.#chance.between(1, this.#plan.keys)}`)
  }

  #drawValue(kind: string): string {
    return `${this.#plan.topic} ${kind} ${++this.#values}`
  }

  async send(client: KafkaClient): Promise<void> {
    const [run, chance, { topic, partitions, keylessShare }] = [this.#run, this.#chance, this.#plan]
    const records = Array.from({ length: chance.between(1, 4) }, () => ({
      key: chance.happens(keylessShare) ? null : this.#drawKey(),
      value: Buffer.from(this.#drawValue('now')),
    }))
    const partition = chance.between(0, partitions - 1)
    if (chance.happens(0.5)) return void (await write(client, { topic, partition }, records))
    const lines = records.map(({ key, value }) =>
      JSON.stringify({ key: key?.toString(), value: `${value}`, partition }),
    )
    const request = { method: 'POST', path: `/api/v1/storage/records/${topic}`, body: lines.join('\n') }
    await run.records.ask(chance.pick(run.world.machines).id, request, TIMEOUT_MS)
  }

  /** Delays a record with a new id, and replaces and cancels it, often just when it is due. */
  async delay(client: KafkaClient): Promise<void> {
    const [run, chance] = [this.#run, this.#chance]
    const place = { topic: queueLogNameOf(this.#plan.topic), partition: 0 }
    const [key, skewMs] = [Buffer.from(chance.uuid()), skewMsOf(run)]
    for (let last: Delayed | null = null; ;) {
      const delayMs = chance.pick([0, 50, 300, 2_000, 2_000 + skewMs])
      const isCancel: boolean = last !== null && chance.happens(0.4)
      const value = this.#drawValue('later')
      const next: Delayed = { earliest: client.now + delayMs - skewMs, comes: 'may', hasCome: false }
      const [name, time] = chance.happens(0.5)
        ? [SCHEDULE_HEADERS.delay, delayMs]
        : [SCHEDULE_HEADERS.deliverAt, client.epoch + delayMs + 1]
      const headers = [
        { name, value: Buffer.from(`${time}`) },
        { name: SCHEDULE_HEADERS.key, value: this.#drawKey() },
      ]
      if (last !== null) last.comes = 'may'
      if (!isCancel) this.#delayed.set(value, next)
      // After a request without an answer the id is left alone: that request may still arrive.
      if (!(await write(client, place, [{ key, value: isCancel ? null : Buffer.from(value), headers }])))
        return

      if (last !== null && client.now < last.earliest) {
        last.comes = 'never'
        run.coverage.add('recordsCancelledInTime')
      }
      next.comes = 'must'
      last = next
      run.coverage.add('recordsDelayed')
      if (isCancel || chance.happens(0.4)) return
      await client.sleep(
        chance.happens(0.5) ? Math.min(delayMs, 300) + chance.between(0, 40) : chance.exponential(50),
      )
    }
  }

  #lookLater(): void {
    this.#run.timeline.after(LOOK_EVERY_MS, () => {
      this.#look()
      this.#lookLater()
    })
  }

  /** Judges the delayed records that have reached their topic since the last look. */
  #look(): void {
    const { timeline, coverage } = this.#run
    for (const place of this.#truth.placesOf(this.#plan.topic)) {
      const committed = this.#truth.committed(place)
      for (const { record } of committed.slice(this.#seen.get(place.partition) ?? 0)) {
        if (record.ends !== undefined) coverage.add('batchesFenced')
        const delayed = this.#delayed.get(record.value)
        if (delayed === undefined) continue
        const { hasCome, comes, earliest } = delayed
        if (hasCome) violated('Q13', `"${record.value}" has reached its topic twice`)
        delayed.hasCome = true
        if (comes === 'never') violated('Q4', `"${record.value}" was cancelled in time, and has come`)
        if (timeline.now < earliest)
          violated('Q4', `"${record.value}" has come by ${timeline.now}, and is not due before ${earliest}`)
      }
      this.#seen.set(place.partition, committed.length)
    }
  }

  /** Says what has still to reach the topic; null: nothing. */
  async missing(): Promise<string | null> {
    const run = this.#run
    const path = `/api/v1/storage/schedules/${queueLogNameOf(this.#plan.topic)}`
    const { id } = this.#chance.pick(run.world.machines)
    const answer = await run.records.ask(id, { method: 'GET', path }, TIMEOUT_MS)
    this.#look()
    const [value] = this.#delayed.entries().find(([, one]) => one.comes === 'must' && !one.hasCome) ?? []
    if (value !== undefined) return `the delayed record "${value}" has not come`
    const isEmpty = answer?.status === 200 && (answer.body as { count: number }).count === 0
    return isEmpty ? null : `the schedule of ${this.#plan.topic} is ${JSON.stringify(answer)}`
  }
}

/** Resolves with whether the records are acknowledged. */
export async function write(
  client: KafkaClient,
  place: Place,
  all: readonly KeyAndValue[],
): Promise<boolean> {
  const records = batchWith(all, { timestamp: client.epoch })
  const topics = [{ name: place.topic, partitions: [{ index: place.partition, records }] }]
  const answer = await client.ask(place, produce, 9, {
    transactionalId: null,
    acks: -1,
    timeoutMs: TIMEOUT_MS,
    topics,
  })
  return answer?.topics[0]?.partitions[0]?.errorCode === 0
}
