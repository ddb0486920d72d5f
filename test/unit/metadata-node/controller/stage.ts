import {
  BrokerLifecycle,
  type Heartbeat,
} from '../../../../src/metadata-node/controller/brokers/broker-lifecycle.ts'
import { NameChecks } from '../../../../src/metadata-node/controller/brokers/name-checks.ts'
import type { ControllerEvents } from '../../../../src/metadata-node/controller/events.ts'
import { MoveThrottle } from '../../../../src/metadata-node/controller/moves/move-throttle.ts'
import {
  type MoveProgress,
  progressOf,
} from '../../../../src/metadata-node/controller/moves/replica-moves.ts'
import { type Intent, Proposer, type Write } from '../../../../src/metadata-node/controller/proposer.ts'
import { MetadataState } from '../../../../src/metadata-node/node/metadata-state.ts'
import type { HttpAnswer } from '../../../../src/shared/io/http-client.ts'
import type { Broker } from '../../../../src/shared/metadata/broker.ts'
import type { RecoveryProof } from '../../../../src/shared/metadata/commands/register-broker.ts'
import type { Image } from '../../../../src/shared/metadata/image.ts'
import { renderPartition } from '../../../../src/shared/protocol/rest/metadata-json.ts'
import type { PartitionView } from '../../../../src/shared/protocol/rest/schemas.ts'
import { FakeClock, settle } from '../consensus/fake-clock.ts'

export const WRITE: Write = { timeoutMs: 1_000 }
export const SESSION_MS = 6_000

/** The answer at a broker's address: a process, by its incarnation id; a refused connection, if nobody listens; or silence. */
type Found = string | 'refused' | 'silent'

/** Returns the moves under way, as the REST API lists them. */
export function movesUnderWay(image: Image): MoveProgress[] {
  return image.reassignments().map(moving => progressOf(image, moving))
}

/** A controller without a cluster. Proposals are applied at once, and time passes only when a test says so. */
export class Stage {
  readonly clock = new FakeClock()
  readonly metadata = new MetadataState(this.clock)
  /** Commands in the order of the log. */
  readonly log: string[] = []
  readonly eventLines: string[] = []
  /** Ids of brokers, once for each time that their heartbeats began to be late. */
  readonly late: number[] = []
  readonly found = new Map<number, Found>()
  /** Metadata version of each broker, as the publisher would know it. */
  readonly versions = new Map<number, number>()
  readonly proposer: Proposer
  readonly brokers: BrokerLifecycle
  readonly names = new NameChecks(this.#http(), () => this.proposer.now())
  readonly resourcesOf = (broker: Broker) => this.brokers.sessions.resourcesOf(broker)
  throttle: MoveThrottle
  #index = 0
  #earlier: { readonly before: string; readonly intent: Intent } | null = null

  constructor(before: (stage: Stage) => void = () => {}) {
    const propose = (type: string, data: Uint8Array) => {
      if (type === this.#earlier?.before) this.#comeFirst(this.#earlier.intent)
      this.#index += 1
      this.log.push(type)
      const result = this.metadata.apply(this.#index, type, data)
      return Promise.resolve({ index: this.#index, result })
    }
    const consensus = { propose } as unknown as ConstructorParameters<typeof Proposer>[0]['consensus']
    this.proposer = new Proposer({ consensus, metadata: this.metadata, clock: this.clock })
    this.throttle = new MoveThrottle(50, this)
    before(this)

    const events = {
      manyLost: () => this.eventLines.push('manyLost'),
      brokerLacksRecords: () => this.eventLines.push('brokerLacksRecords'),
    } as unknown as ControllerEvents

    const { clock, metadata, proposer } = this
    this.brokers = new BrokerLifecycle(SESSION_MS, {
      clock,
      metadata,
      proposer,
      events,
      http: this.#http(),
      versionOf: brokerId => this.versions.get(brokerId) ?? 0,
      becameLate: brokerId => this.late.push(brokerId),
    })
  }

  /** Puts another command into the log, just before the next one of the given type. */
  beforeNext(type: string, intent: Intent): void {
    this.#earlier = { before: type, intent }
  }

  #comeFirst(intent: Intent): void {
    this.#earlier = null
    void this.proposer.propose(intent)
  }

  /** Limits the number of partitions that are moved at a time. */
  throttledTo(movesMax: number): this {
    this.throttle = new MoveThrottle(movesMax, this)
    return this
  }

  #http() {
    return {
      send: ({ url }: { url: string }): Promise<HttpAnswer> => {
        const found = this.found.get(Number(new URL(url).port) - 9_000) ?? 'silent'
        if (found === 'refused')
          return Promise.reject(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }))
        if (found === 'silent') return Promise.reject(new Error('timed out'))
        return Promise.resolve({ status: 200, headers: {}, body: { incarnationId: found } })
      },
    }
  }

  /** Registers a process; it is OFFLINE until its first heartbeat. */
  async register(
    brokerId: number,
    incarnationId: string | null,
    previousBrokerEpoch: number | null = null,
    { resources = {}, ...proof }: Partial<RecoveryProof & Pick<Broker, 'resources'>> = {},
  ) {
    const registration = {
      brokerId,
      host: 'localhost',
      port: 9_000 + brokerId,
      rack: null,
      resources,
      listeners: [],
      incarnationId,
      pairedMetadataServiceId: null,
    }
    return this.brokers.register(registration, { previousBrokerEpoch, ...proof }, WRITE)
  }

  /** Starts brokers, and waits until they are ONLINE. */
  async withBrokers(...brokerIds: number[]): Promise<this> {
    for (const brokerId of brokerIds) {
      await this.register(brokerId, `process ${brokerId}`)
      this.found.set(brokerId, `process ${brokerId}`)
    }
    for (const brokerId of brokerIds) await this.beat(brokerId)
    return this
  }

  async withTopic(
    topicName: string,
    assignments: number[][],
    config: Record<string, string> = {},
  ): Promise<this> {
    const topicId = `id of ${topicName}`
    await this.proposer.propose({ type: 'CreateTopicCommand', topicName, topicId, assignments, config })
    return this
  }

  epoch(brokerId: number): number {
    return this.metadata.image.broker(brokerId)!.brokerEpoch
  }

  /** Sends a heartbeat of a broker that has the newest metadata. */
  beat(brokerId: number, changed: Partial<Heartbeat> = {}) {
    const { metadataVersion = this.metadata.image.version } = changed
    this.versions.set(brokerId, metadataVersion)
    const brokerEpoch = this.epoch(brokerId)
    return this.brokers.heartbeat(brokerId, { brokerEpoch, ...changed, metadataVersion })
  }

  status(brokerId: number): string {
    return this.metadata.image.broker(brokerId)!.status
  }

  partition(topicName: string, id = 0): PartitionView {
    const { image } = this.metadata
    return renderPartition(image, image.partition(image.topic(topicName)!.rows[id]!))
  }

  /** Returns the proposal with which the leader of the partition makes `members` its ISR. */
  isrIs(topic: string, members: readonly number[], id = 0): Intent {
    const { leader, leaderEpoch, partitionEpoch } = this.partition(topic, id)
    const newIsr = members.map(brokerId => ({ brokerId, brokerEpoch: this.epoch(brokerId) }))
    const change = { topic, partition: id, leaderEpoch, partitionEpoch, newIsr }
    const brokerEpoch = this.epoch(leader!)
    return { type: 'UpdateISRCommand', brokerId: leader!, brokerEpoch, changes: [change] }
  }

  /** Lets `ms` pass, with a heartbeat from each of the `beating` brokers every second. */
  async pass(ms: number, ...beating: number[]): Promise<void> {
    for (let left = ms; left > 0; left -= 1_000) {
      for (const brokerId of beating) await this.beat(brokerId)
      await this.clock.pass(Math.min(left, 1_000))
    }
    await settle()
  }
}
