import type { Image } from '../../src/metadata/image.ts'
import { baseOffsetOf } from '../../src/protocol/kafka/record-batch.ts'
import type { Chance } from '../chance.ts'
import { keyOf } from '../invariants/brokers-names.ts'
import type { RecordInvariants } from '../invariants/brokers-records.ts'
import { ProcessLife } from '../world/process-life.ts'
import { DELETE_PATH, KAFKA_PATH, PRODUCE_PATH } from './broker-process.ts'
import type { BrokerCoverage } from './coverage.ts'
import { fetchedBatches, fetchRequest, timeRequest } from './record-calls.ts'
import { storedIn } from './stored-log.ts'
import type { Answer, Caller, Request } from './wire.ts'
import type { BrokerWorld } from './world.ts'

/** Node id of the producers. It is no machine of the cluster, and its cables are never cut. */
const CLIENT = 1_000
const TIMEOUT_MS = 3_000
/** Probability that old records are deleted when one is written. */
const DELETIONS = 0.01
/** Probability that a consumer reads then. */
const READS = 0.2
/** Probability that a client searches by time then. */
const SEARCHES = 0.05
/** Probability that another record is written then, with acks=1. A leader takes those also when it is alone, so that logs part more often. */
const UNSAFE_WRITES = 0.25
const ALL = -1

export type WorkloadParts = {
  readonly world: BrokerWorld
  readonly chance: Chance
  readonly records: RecordInvariants
  readonly coverage: BrokerCoverage
}

/** Producers and consumers. No two of their records have the same value. Each record goes to the broker that its producer takes for the leader. */
export class BrokerWorkload implements Caller {
  readonly nodeId = CLIENT
  readonly life = new ProcessLife()
  stopped = false
  readonly #parts: WorkloadParts
  #values = 0

  constructor(parts: WorkloadParts) {
    this.#parts = parts
  }

  start(): void {
    const { world, chance } = this.#parts
    for (let i = 0; i < world.plan.producers; i++) this.#produceLater(chance.fork())
  }

  #produceLater(chance: Chance): void {
    const { timeline } = this.#parts.world.cluster
    timeline.after(chance.exponential(this.#parts.world.plan.thinkMs), () => {
      if (this.stopped) return
      const partition = this.#somePartition(chance)
      if (partition === null) return this.#produceLater(chance)
      if (chance.happens(DELETIONS)) void this.#deleteRecords(partition.key, partition.leader)
      if (chance.happens(READS)) void this.#consume(partition.key, partition.leader, chance)
      if (chance.happens(SEARCHES)) this.#searchByTime(partition.key, partition.leader, chance)
      if (chance.happens(UNSAFE_WRITES)) void this.#write(partition.key, partition.leader, ++this.#values, 1)
      void this.produce(partition.key, partition.leader).then(() => this.#produceLater(chance))
    })
  }

  /** Reads the newest records of the leader, or any. */
  async #consume(key: string, leader: number, chance: Chance): Promise<void> {
    const { world, records, coverage } = this.#parts
    const [topicId, partition] = key.split('/') as [string, string]
    const end = world.machine(leader).logs.get(key)?.records.length ?? 0
    const offset = chance.between(chance.pick([0, Math.max(0, end - 10)]), end)

    const body = fetchRequest(topicId, Number(partition), offset)
    const answer = await this.ask(leader, { method: 'POST', path: KAFKA_PATH, body }, TIMEOUT_MS)
    if (answer?.status !== 200) return

    for (const batch of fetchedBatches(answer.body as Buffer)) {
      coverage.add('batchesConsumed')
      for (const [i, record] of storedIn(batch).entries()) records.shown(key, baseOffsetOf(batch) + i, record)
    }
  }

  /** Asks for the time of some record, or one next to it. The checks of the log see the answer. */
  #searchByTime(key: string, leader: number, chance: Chance): void {
    const [topicId, partition] = key.split('/') as [string, string]
    const { logs, process } = this.#parts.world.machine(leader)
    const records = logs.get(key)?.records ?? []
    const topic = process?.copy.image.topicById(topicId)
    if (topic === undefined || records.length === 0) return

    const time = Math.max(0, (chance.pick(records).time ?? 0) + chance.between(-1, 1))
    const body = timeRequest(topic.name, Number(partition), time)
    void this.ask(leader, { method: 'POST', path: KAFKA_PATH, body }, TIMEOUT_MS)
  }

  async #deleteRecords(key: string, leader: number): Promise<void> {
    const answer = await this.ask(leader, { method: 'POST', path: DELETE_PATH, body: { key } }, TIMEOUT_MS)
    if (answer?.status === 200) this.#parts.coverage.add('recordsDeleted')
  }

  /** Picks a partition, and its leader, from the metadata of some node, however old that is. */
  #somePartition(chance: Chance): { key: string; leader: number } | null {
    const image = this.#someImage(chance)
    if (image === null || image.topicNames.length === 0) return null
    const topic = image.topic(chance.pick(image.topicNames))!
    const partition = image.partition(chance.pick(topic.rows))
    return partition.leader === null ? null : { key: keyOf(partition), leader: partition.leader }
  }

  #someImage(chance: Chance): Image | null {
    const { machines, cluster } = this.#parts.world
    const { process } = chance.pick(machines)
    if (process !== null && chance.happens(0.7)) return process.copy.image
    return chance.pick(cluster.machines).process?.node?.metadata.image ?? null
  }

  /** Writes a record. Resolves with whether it was acknowledged. */
  async produce(key: string, leader: number): Promise<boolean> {
    const { records, coverage } = this.#parts
    const value = ++this.#values
    const answer = await this.#write(key, leader, value, ALL)
    if (answer?.status !== 200) {
      coverage.add(answer === null ? 'recordsUnknown' : 'recordsRefused')
      return false
    }
    const { offset, epoch } = answer.body as { offset: number; epoch: number }
    coverage.add('recordsAcknowledged')
    records.acknowledged(key, offset, { epoch, key: '', value: String(value) })
    return true
  }

  #write(key: string, leader: number, value: number, acks: number): Promise<Answer | null> {
    return this.ask(leader, { method: 'POST', path: PRODUCE_PATH, body: { key, value, acks } }, TIMEOUT_MS)
  }

  /** Null: no answer came. */
  ask(nodeId: number, request: Request, timeoutMs: number): Promise<Answer | null> {
    return this.#parts.world.wire.call(this, nodeId, request, timeoutMs).catch(() => null)
  }
}
