import type { Image } from '../../../src/shared/metadata/image.ts'
import type { Partition } from '../../../src/shared/metadata/table/partition-table.ts'
import { LATEST } from '../../../src/shared/protocol/kafka/apis/list-offsets.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { baseOffsetOf } from '../../../src/shared/protocol/kafka/record-batch.ts'
import type { Chance } from '../../harness/chance.ts'
import { keyOf } from '../invariants/brokers-names.ts'
import type { OrderInvariants } from '../invariants/brokers-order.ts'
import type { RecordInvariants } from '../invariants/brokers-records.ts'
import { ProcessLife } from '../world/process-life.ts'
import { DELETE_PATH } from './broker-process.ts'
import type { BrokerCoverage } from './coverage.ts'
import type { KafkaConnection } from './kafka-connection.ts'
import { KafkaConnections } from './kafka-connection.ts'
import {
  fetchedBatches,
  fetchRequest,
  offsetAnswer,
  produceAnswer,
  produceRequest,
  timeRequest,
} from './record-calls.ts'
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
/** Probability that a producer sends more requests before it has an answer. */
const BURSTS = 0.25
/** Probability that a producer asks for the end of the log before it has an answer. */
const READS_BEHIND = 0.2
const ALL = -1
/** With acks=0 or 1 a leader takes records also when it is alone, so that logs part more often. */
const ACKS = [0, 1, 1, ALL]
const PRODUCE_TIMEOUT_MS = 2_500
/** Producers date their records back, so that these are old by the clock of every node. */
const DATE = 1_700_000_000_000 - 3_600_000

/** A partition, and the broker that a client takes for its leader. */
export type Target = { readonly topic: string; readonly partition: Partition; readonly leader: number }

export type WorkloadParts = {
  readonly world: BrokerWorld
  readonly chance: Chance
  readonly records: RecordInvariants
  readonly order: OrderInvariants
  readonly coverage: BrokerCoverage
}

/** Producers without idempotence, and consumers. No two of their records have the same value. Each record goes to the broker that its producer takes for the leader. */
export class BrokerWorkload implements Caller {
  readonly nodeId = CLIENT
  readonly life = new ProcessLife()
  stopped = false
  readonly #parts: WorkloadParts
  readonly #connections: KafkaConnections
  /** Topics that other clients use. */
  spared: ReadonlySet<string> = new Set()
  #values = 0

  constructor(parts: WorkloadParts) {
    this.#parts = parts
    this.#connections = new KafkaConnections(parts.world.wire, this, parts.chance.fork())
  }

  start(): void {
    const { world, chance } = this.#parts
    for (let i = 0; i < world.plan.producers; i++) this.#produceLater(`producer ${i}`, chance.fork())
  }

  #produceLater(name: string, chance: Chance): void {
    const { cluster, plan } = this.#parts.world
    cluster.timeline.after(chance.exponential(plan.thinkMs), () => {
      if (this.stopped) return
      const target = this.#somePartition(chance)
      if (target === null) return this.#produceLater(name, chance)
      if (chance.happens(DELETIONS)) void this.#deleteRecords(keyOf(target.partition), target.leader)
      if (chance.happens(READS)) void this.#consume(target, chance)
      if (chance.happens(SEARCHES)) this.#searchByTime(target, chance)
      void this.#burst(target, this.#connections.to(target.leader, name), chance).then(() =>
        this.#produceLater(name, chance),
      )
    })
  }

  /** Sends requests one behind the other, and waits only for the last record. */
  async #burst(target: Target, connection: KafkaConnection, chance: Chance): Promise<void> {
    const { world, records, order, coverage } = this.#parts
    for (let left = chance.happens(BURSTS) ? chance.between(1, world.plan.burstMax) : 0; left > 0; left--) {
      coverage.add('requestsPipelined')
      void this.#write(target, connection, chance.pick(ACKS))
    }

    const written = this.#write(target, connection, ALL)
    const behind = timeRequest(target.topic, target.partition.id, LATEST)
    const read = chance.happens(READS_BEHIND) ? connection.ask(behind, TIMEOUT_MS) : null
    const [offset, answer] = [await written, await read]
    const end = answer === null ? null : offsetAnswer(answer)
    const key = keyOf(target.partition)
    const isKept = records.committedOf(key) !== null
    if (offset === null || end?.errorCode !== KAFKA_ERRORS.NONE) return
    if (isKept) order.readBehind(offset, end.offset)
    else if (end.offset <= offset) records.excusesLog('P21', key)
  }

  /** Reads the newest records of the leader, or any. */
  async #consume({ partition, leader }: Target, chance: Chance): Promise<void> {
    const { world, records, coverage } = this.#parts
    const key = keyOf(partition)
    const end = world.machine(leader).logs.get(key)?.records.length ?? 0
    const offset = chance.between(chance.pick([0, Math.max(0, end - 10)]), end)

    const request = fetchRequest(partition.topicId, partition.id, offset)
    const answer = await this.#connections.to(leader, 'consumer').ask(request, TIMEOUT_MS)
    if (answer === null) return

    for (const batch of fetchedBatches(answer)) {
      coverage.add('batchesConsumed')
      for (const [i, record] of storedIn(batch).entries()) records.shown(key, baseOffsetOf(batch) + i, record)
    }
  }

  /** Asks for the time of some record, or one next to it. The checks of the log see the answer. */
  #searchByTime({ topic, partition, leader }: Target, chance: Chance): void {
    const records = this.#parts.world.machine(leader).logs.get(keyOf(partition))?.records ?? []
    if (records.length === 0) return

    const time = Math.max(0, (chance.pick(records).time ?? 0) + chance.between(-1, 1))
    void this.#connections.to(leader, 'consumer').ask(timeRequest(topic, partition.id, time), TIMEOUT_MS)
  }

  async #deleteRecords(key: string, leader: number): Promise<void> {
    const answer = await this.ask(leader, { method: 'POST', path: DELETE_PATH, body: { key } }, TIMEOUT_MS)
    if (answer?.status === 200) this.#parts.coverage.add('recordsDeleted')
  }

  /** Picks a partition, and its leader, from the metadata of some node, however old that is. */
  #somePartition(chance: Chance): Target | null {
    const image = this.#someImage(chance)
    const names = image?.topicNames.filter(name => !this.spared.has(name)) ?? []
    if (image === null || names.length === 0) return null
    const topic = chance.pick(names)
    const partition = image.partition(chance.pick(image.topic(topic)!.rows))
    return partition.leader === null ? null : { topic, partition, leader: partition.leader }
  }

  #someImage(chance: Chance): Image | null {
    const { machines, cluster } = this.#parts.world
    const { process } = chance.pick(machines)
    if (process !== null && chance.happens(0.7)) return process.copy.image
    return chance.pick(cluster.machines).process?.node?.metadata.image ?? null
  }

  /** Writes a record. Resolves with whether it was acknowledged. */
  async produce(target: Target): Promise<boolean> {
    return (await this.#write(target, this.#connections.to(target.leader), ALL)) !== null
  }

  /** Resolves with the offset of the record. Null: it is not known to be committed. */
  async #write(
    { topic, partition }: Target,
    connection: KafkaConnection,
    acks: number,
  ): Promise<number | null> {
    const { world, records, order, coverage } = this.#parts
    const value = ++this.#values
    const timestamp = DATE + Math.floor(world.cluster.timeline.now)
    const request = produceRequest(topic, partition.id, { value, acks, timestamp }, PRODUCE_TIMEOUT_MS)
    order.sent(keyOf(partition), value, connection)
    if (acks === 0) connection.send(request)
    const answer = acks === 0 ? null : await connection.ask(request, TIMEOUT_MS)
    if (acks !== ALL) return null

    const produced = answer === null ? null : produceAnswer(answer)
    if (produced?.errorCode !== KAFKA_ERRORS.NONE) {
      coverage.add(produced === null ? 'recordsUnknown' : 'recordsRefused')
      return null
    }
    coverage.add('recordsAcknowledged')
    const record = { epoch: order.epochOf(value), key: '', value: String(value) }
    records.acknowledged(keyOf(partition), produced.baseOffset, record)
    return produced.baseOffset
  }

  /** Null: no answer came. */
  ask(nodeId: number, request: Request, timeoutMs: number): Promise<Answer | null> {
    return this.#parts.world.wire.call(this, nodeId, request, timeoutMs).catch(() => null)
  }
}
