import { produce } from '../../../src/shared/protocol/kafka/apis/produce.ts'
import { batchWith } from '../../../src/shared/protocol/kafka/records.ts'
import { runKafka } from '../../../test/harness/apache-kafka/kafka.ts'
import { fillEvenly } from '../../../test/harness/kafka/light-producer.ts'
import { RawClient } from '../../../test/harness/kafka/raw-client.ts'
import { workShared } from '../../../test/harness/kafka/share-worker.ts'
import { within } from '../../../test/harness/until.ts'
import type { Target } from '../kafka-targets.ts'
import { leaderOf } from '../one-by-one.ts'
import type { Figures } from '../rows.ts'
import { percentile } from '../stats.ts'
import { costOf, PAYLOAD } from './jobs.ts'

const GROUP = 'bench'
export const PARTITIONS = 3

export type ShareLoad = { readonly members: number; readonly maxRecords: number }

/** By default a group would miss what is written before its first fetch. */
export async function readFromStart({ port }: Target): Promise<void> {
  await runKafka('org.apache.kafka.tools.ConfigCommand', [
    ...[
      '--bootstrap-server',
      `127.0.0.1:${port}`,
      '--alter',
      '--entity-type',
      'groups',
      '--entity-name',
      GROUP,
    ],
    ...['--add-config', 'share.auto.offset.reset=earliest'],
  ])
}

/** Share consumers that accept whatever comes. They stay over all rounds, so that none of those pays for their joining. */
export class ShareGroup {
  readonly name: string
  readonly #target: Target
  readonly #stop = new AbortController()
  readonly #members: Promise<void>[]
  /** Counted by their places, since records come again when a member has had to join anew. */
  readonly #delivered = new Set<number>()
  #unanswered = 0
  #written = 0
  #onDelivered: () => void = () => {}
  #onAccepted: () => void = () => {}

  /** One member fetches all partitions. Of several, each fetches one, and so holds `maxRecords` at most. */
  constructor(target: Target, { members, maxRecords }: ShareLoad) {
    this.name = target.name
    this.#target = target
    this.#members = Array.from({ length: members }, (_, i) =>
      workShared({
        ports: target.ports,
        group: GROUP,
        topic: target.topic,
        maxRecords,
        ...(members > 1 && { partition: i }),
        signal: this.#stop.signal,
        judge: records => {
          if (records.length === 0) return []
          this.#onDelivered()
          this.#unanswered += 1
          for (const { partition, offset } of records) this.#delivered.add(PARTITIONS * offset + partition)
          return records.map(record => ({ ...record, type: 'accept' }))
        },
        confirmed: () => {
          this.#unanswered -= 1
          this.#onAccepted()
        },
      }),
    )
  }

  #allAccepted(): Promise<void> {
    return new Promise(resolve => {
      this.#onAccepted = () => this.#delivered.size >= this.#written && this.#unanswered === 0 && resolve()
      this.#onAccepted()
    })
  }

  rateOf(count: number): Promise<Figures> {
    return costOf(this.#target.servers, async () => {
      const written = await fillEvenly(this.#target, PAYLOAD.length, count * PAYLOAD.length)
      this.#written += written
      await this.#allAccepted()
      return written
    })
  }

  /** Measures the time from the send of one job to its delivery, while nothing else goes on. */
  async latencyOf(count: number): Promise<Figures> {
    const { port, topic } = this.#target
    const client = await RawClient.connect((await leaderOf(port, topic))!.port)
    const times: number[] = []
    for (let i = 0; i < count; i++) {
      const records = batchWith([{ key: null, value: Buffer.from(PAYLOAD) }], { timestamp: Date.now() })
      const topics = [{ name: topic, partitions: [{ index: 0, records }] }]
      const begun = performance.now()
      this.#onDelivered = () => times.push(performance.now() - begun)
      this.#written += 1
      await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 30_000, topics })
      await within('the job is accepted', this.#allAccepted())
    }
    client.close()
    return { 'median ms': percentile(times, 0.5), '99 % ms': percentile(times, 0.99) }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort()
    await Promise.all(this.#members)
  }
}
