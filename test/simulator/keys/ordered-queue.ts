import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { KafkaClient } from '../clients/kafka-client.ts'
import { excused } from '../excuses.ts'
import { violated } from '../invariants/violation.ts'
import type { Client } from '../queues/queue-calls.ts'
import { QueueLayer } from '../queues/queue-layer.ts'
import { write } from '../queues/senders.ts'

const QUEUE = 'ordered'
const PLACE = { topic: QUEUE, partition: 0 }
const DRAIN_MS = 120_000

/** `mayBePassed`: a send during which the end of the topic may not have been known. */
type Job = {
  readonly key: string
  readonly isRecord: boolean
  isAcknowledged: boolean
  hasBegun: boolean
  mayBePassed: boolean
}

/** A queue with order by key. The sender of each key takes turns between sends and records. */
export class OrderedQueue extends QueueLayer {
  /** The value of each ends with its index. */
  readonly #jobs: Job[] = []

  protected configs(): Record<string, Record<string, string>> {
    // No job dies of locks that have never reached a worker.
    return { [QUEUE]: { 'dmq.share.order': 'key', 'share.delivery.count.limit': '100' } }
  }

  protected begin(): void {
    for (const key of ['a', 'b']) {
      const producer = this.newProducer()
      this.loop('sending', 700, async client => {
        await this.#write(key, producer)
        // A topic that is not known to have had a record holds up nothing.
        if (this.#jobs.some(({ hasBegun }) => hasBegun)) await this.#send(key, client)
      })
    }
    this.loop('working', 10, client => this.#work(client))
  }

  #newJob(key: string, isRecord: boolean): number {
    return this.#jobs.push({ key, isRecord, isAcknowledged: false, hasBegun: false, mayBePassed: false }) - 1
  }

  async #write(key: string, producer: KafkaClient): Promise<void> {
    const indexes = Array.from({ length: this.chance.between(1, 3) }, () => this.#newJob(key, true))
    const records = indexes.map(index => ({ key: Buffer.from(key), value: Buffer.from(`${QUEUE}${index}`) }))
    if (await write(producer, PLACE, records))
      for (const index of indexes) this.#jobs[index]!.isAcknowledged = true
  }

  async #send(key: string, client: Client): Promise<void> {
    const index = this.#newJob(key, false)
    const job = this.#jobs[index]!
    const schedule = () => this.truth.committed({ topic: queueLogNameOf(QUEUE), partition: 0 })
    const from = schedule().length
    job.mayBePassed = !this.isAtPeace
    const [result] = await this.calls.change(QUEUE, client, [{ add: { key, value: `${QUEUE}${index}` } }])
    job.isAcknowledged = result!.error === undefined
    const barriers = schedule()
      .slice(from)
      .filter(({ record }) => record.value.includes('"spans"'))
    if (barriers.length > 0) this.run.coverage.add('sendsBehindRecords')
  }

  async #work({ id: worker }: Client): Promise<void> {
    const asked = { worker, max: 2, waitMs: 1_000, requestId: this.chance.uuid() }
    const { records } = await this.calls.ask<{ records: ReceivedJob[] }>(QUEUE, 'receive', asked)
    for (const { value } of records) this.#began(Number(`${value}`.slice(QUEUE.length)))
    if (records.length > 0)
      await this.calls.ask(QUEUE, 'acknowledge', { accept: records.map(({ receipt }) => receipt) })
  }

  #began(index: number): void {
    const job = this.#jobs[index]!
    job.hasBegun = true
    for (const [i, earlier] of this.#jobs.slice(0, index).entries())
      if (
        earlier.key === job.key &&
        isOwed(earlier) &&
        !excused('record-passes-send', job.isRecord && earlier.mayBePassed, i)
      )
        violated('Q31', `the ${kindOf(job)} ${index} begins before the ${kindOf(earlier)} ${i} of its key`)
  }

  protected async drain(): Promise<void> {
    const { timeline } = this.run
    for (const end = timeline.now + DRAIN_MS; this.#jobs.some(isOwed); await this.sleep(200))
      if (timeline.now > end)
        violated(
          'Q31',
          `not within ${DRAIN_MS} ms of peace: job ${this.#jobs.findIndex(isOwed)} has not begun`,
        )
  }
}

const isOwed = ({ isAcknowledged, hasBegun }: Job): boolean => isAcknowledged && !hasBegun
const kindOf = ({ isRecord }: Job): string => (isRecord ? 'record' : 'send')
