import { QUEUES_SUBSCRIBE } from '../../../src/shared/metadata/features.ts'
import { FROM } from '../../../src/shared/metadata/share-config.ts'
import { fromText } from '../../../src/shared/metadata/subscriptions.ts'
import { SCHEDULE_HEADERS } from '../../../src/shared/protocol/kafka/scheduled-record.ts'
import type { ReceivedJob } from '../../../src/shared/protocol/rest/job-schemas.ts'
import { KafkaClient } from '../clients/kafka-client.ts'
import { Truth } from '../copies/truth.ts'
import { violated } from '../invariants/violation.ts'
import { DirectLayer } from '../queues/direct-layer.ts'
import type { Client } from '../queues/queue-calls.ts'
import { write } from '../queues/senders.ts'

const QUEUE = 'events'
const PLACE = { topic: QUEUE, partition: 0 }
const DRAIN_MS = 120_000

/** A queue with a cursor. Its topic is at times deleted, and made again. */
export class SubscribedQueue extends DirectLayer {
  protected override readonly since = QUEUES_SUBSCRIBE
  /** By the value of each event that has begun, which no other has. */
  readonly #jobIds = new Map<string, string>()
  readonly #valuesByRunId = new Map<string, string>()
  #written = 0
  #truth!: Truth

  protected configs(): Record<string, Record<string, string>> {
    // No job dies of locks that have never reached a worker.
    return { [QUEUE]: { [FROM]: fromText('earliest', 0), 'share.delivery.count.limit': '100' } }
  }

  protected begin(): void {
    const { world, trace } = this.run
    this.#truth = new Truth(this.run)
    const producer = new KafkaClient({ id: 0, world, trace, chance: this.chance.fork() })
    this.loop('sending', 200, () => {
      const values = Array.from({ length: this.chance.between(1, 5) }, () => `${QUEUE}${this.#written++}`)
      return write(
        producer,
        PLACE,
        values.map(value => ({ key: null, value: Buffer.from(value) })),
      )
    })
    this.loop('sending', 8_000, () => this.#recreate())
    this.loop('working', 10, client => this.#work(client))
  }

  async #recreate(): Promise<void> {
    if (!this.isAtPeace && this.#jobIds.size > 0) await this.run.operator.ask('DELETE', `/topics/${QUEUE}`)
    await this.#createIfMissing()
  }

  async #createIfMissing(): Promise<void> {
    const body = {
      topicName: QUEUE,
      numPartitions: 1,
      replicationFactor: 3,
      config: { 'min.insync.replicas': '2' },
    }
    await this.run.operator.ask('POST', '/topics', body)
  }

  async #work({ id: worker }: Client): Promise<void> {
    const asked = { worker, max: 10, waitMs: 1_000, requestId: this.chance.uuid() }
    const answer = await this.calls.askOnce<{ records: ReceivedJob[] }>(
      'POST',
      `queues/${QUEUE}/receive`,
      asked,
    )
    const records = answer?.records ?? []
    for (const job of records) this.#began(job)
    if (records.length > 0)
      await this.calls.askOnce('POST', `queues/${QUEUE}/acknowledge`, {
        accept: records.map(({ receipt }) => receipt),
      })
    else await this.sleep(100)
  }

  #began({ value, headers, status }: ReceivedJob): void {
    const event = `${value}`
    const runId = `${headers.findLast(({ name }) => name === SCHEDULE_HEADERS.runId)!.value}`
    const { id } = status!
    if ((this.#jobIds.get(event) ?? id) !== id)
      violated('Q32', `${event} has become the jobs ${this.#jobIds.get(event)} and ${id}`)
    if ((this.#valuesByRunId.get(runId) ?? event) !== event)
      violated('Q32', `${this.#valuesByRunId.get(runId)} and ${event} have the run id ${runId}`)
    this.#jobIds.set(event, id)
    this.#valuesByRunId.set(runId, event)
    this.run.coverage.add(runId.includes('@') ? 'eventsOfNewTopics' : 'eventsRun')
  }

  protected async drain(): Promise<void> {
    const { timeline, operator } = this.run
    for (const end = timeline.now + DRAIN_MS; ; await this.sleep(200)) {
      await this.#createIfMissing()
      if (operator.image?.topic(QUEUE) === undefined) continue
      const owed = this.#truth.committed(PLACE).find(({ record }) => !this.#jobIds.has(`${record.value}`))
      if (owed === undefined) return
      if (timeline.now > end)
        violated('Q32', `not within ${DRAIN_MS} ms of peace: ${owed.record.value} has not begun`)
    }
  }
}
