import { produce } from '../../../src/shared/protocol/kafka/apis/produce.ts'
import { batchWith, type KeyAndValue } from '../../../src/shared/protocol/kafka/records.ts'
import { SCHEDULE_HEADERS } from '../../../src/shared/protocol/kafka/scheduled-record.ts'
import type { Chance } from '../../harness/chance.ts'
import type { StoredRecord } from '../brokers/stored-log.ts'
import type { KafkaClient, Place } from '../clients/kafka-client.ts'
import { violated } from '../invariants/violation.ts'
import { JOBS, SCHEDULE } from './plan.ts'
import type { QueuesRun } from './run.ts'

/** One version of a scheduled job. Times are those of the world. */
type Scheduled = {
  /** It is due no earlier, by the clock of any node. */
  earliest: number
  /** `must`: it was acknowledged, and nothing has replaced it. `never`: it was replaced or cancelled in time. */
  comes: 'must' | 'may' | 'never'
}

/** Those who send jobs, for now and for later, and the judge of the latter. */
export class Senders {
  readonly #run: QueuesRun
  /** By the value, which no other job has. */
  readonly #scheduled = new Map<string, Scheduled>()
  readonly #arrived = new Map<string, StoredRecord[]>()
  /** The records of each partition of the target up to here were looked at. */
  readonly #seen = new Map<number, number>()
  #values = 0

  constructor(run: QueuesRun) {
    this.#run = run
  }

  async send(chance: Chance): Promise<void> {
    const run = this.#run
    const client = run.clients.newClient()
    const { partitions, keys, thinkMs, losesJobs } = run.queuePlan
    while (!run.isAtPeace) {
      const records = Array.from({ length: chance.between(1, 4) }, () => ({
        key: losesJobs || chance.happens(0.8) ? Buffer.from(`k${chance.between(1, keys)}`) : null,
        value: Buffer.from(`job ${++this.#values}`),
      }))
      const partition = chance.between(0, partitions - 1)
      if (chance.happens(0.5)) await write(client, { topic: JOBS, partition }, records)
      else {
        const lines = records.map(({ key, value }) =>
          JSON.stringify({ key: key?.toString(), value: `${value}`, partition }),
        )
        const request = { method: 'POST', path: `/api/v1/storage/records/${JOBS}`, body: lines.join('\n') }
        await run.records.ask(chance.pick(run.world.machines).id, request, 2_500)
      }
      await client.sleep(chance.exponential(2 * thinkMs))
    }
  }

  /** Schedules one id after the other, and replaces, moves and cancels each, often just when it is due. */
  async schedule(chance: Chance): Promise<void> {
    const run = this.#run
    const client = run.clients.newClient()
    const place = { topic: SCHEDULE, partition: 0 }
    while (!run.isAtPeace) {
      const key = Buffer.from(chance.uuid())
      // After a request without an answer the id is left alone: that request may still arrive.
      for (let last: Scheduled | null = null; !run.isAtPeace;) {
        const delayMs = chance.pick([0, 50, 300, 2_000, 2_000 + run.skewMs])
        const isCancel: boolean = last !== null && chance.happens(0.4)
        const value = `later ${++this.#values}`
        const job: Scheduled = { earliest: client.now + delayMs - run.skewMs, comes: 'may' }
        const [name, time] = chance.happens(0.5)
          ? [SCHEDULE_HEADERS.delay, delayMs]
          : [SCHEDULE_HEADERS.deliverAt, client.epoch + delayMs + 1]
        const headers = [
          { name, value: Buffer.from(`${time}`) },
          { name: SCHEDULE_HEADERS.key, value: Buffer.from(`k${chance.between(1, run.queuePlan.keys)}`) },
        ]
        if (last !== null) last.comes = 'may'
        if (!isCancel) this.#scheduled.set(value, job)
        if (!(await write(client, place, [{ key, value: isCancel ? null : Buffer.from(value), headers }])))
          break

        if (last !== null && client.now < last.earliest) {
          last.comes = 'never'
          run.coverage.add('jobsCancelledInTime')
        }
        job.comes = 'must'
        last = job
        run.coverage.add('jobsScheduled')
        if (isCancel || chance.happens(0.4)) break
        await client.sleep(
          chance.happens(0.5) ? Math.min(delayMs, 300) + chance.between(0, 40) : chance.exponential(50),
        )
      }
      await client.sleep(chance.exponential(run.queuePlan.thinkMs))
    }
  }

  /** Judges the scheduled jobs that have reached their target since the last look. */
  look(): void {
    const { truth, timeline } = this.#run
    for (const place of truth.placesOf(JOBS)) {
      const committed = truth.committed(place)
      for (const { record } of committed.slice(this.#seen.get(place.partition) ?? 0)) {
        if (record.ends !== undefined) this.#run.coverage.add('batchesFenced')
        const job = this.#scheduled.get(record.value)
        if (job === undefined) continue
        const copies = [...(this.#arrived.get(record.value) ?? []), record]
        if (copies.length > 1) violated('Q13', `"${record.value}" has reached its queue twice`)
        this.#arrived.set(record.value, copies)
        if (job.comes === 'never') violated('Q4', `"${record.value}" was cancelled in time, and has come`)
        if (timeline.now < job.earliest)
          violated(
            'Q4',
            `"${record.value}" has come by ${timeline.now}, and is not due before ${job.earliest}`,
          )
      }
      this.#seen.set(place.partition, committed.length)
    }
  }

  /** True if only one record of the queue has this value, so that a dead letter with it is of that record. */
  isSingle(value: string): boolean {
    return (this.#arrived.get(value)?.length ?? 1) === 1
  }

  /** Names a scheduled job that has still to come; null: there is none. */
  get missing(): string | null {
    const [value] =
      this.#scheduled.entries().find(([one, { comes }]) => comes === 'must' && !this.#arrived.has(one)) ?? []
    return value === undefined ? null : `the scheduled job "${value}" has not come`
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
    timeoutMs: 2_500,
    topics,
  })
  return answer?.topics[0]?.partitions[0]?.errorCode === 0
}
