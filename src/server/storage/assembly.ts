// The one place where the modules of a storage node are put together.

import { resolve } from 'node:path'
import type { HttpClient } from '../../shared/io/http-client.ts'
import { SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import { AUDIT_TOPIC } from '../../shared/security/audit-event.ts'
import { Broker } from '../../storage-node/broker/broker.ts'
import { LeaderFigures } from '../../storage-node/broker/leader-figures.ts'
import { DeletedLogs } from '../../storage-node/broker/restores/deleted-logs.ts'
import { RollbackNote } from '../../storage-node/broker/restores/rollback-note.ts'
import { type Coordinators, startCoordinators } from '../../storage-node/coordinators/coordinators.ts'
import { readOldLetters } from '../../storage-node/jobs/views/old-letters.ts'
import { MetadataNodes } from '../../storage-node/node/metadata-nodes.ts'
import { RecentVersions } from '../../storage-node/node/recent-versions.ts'
import { StorageNode } from '../../storage-node/node/storage-node.ts'
import type { StorageNodeHooks } from '../../storage-node/node/storage-node-parts.ts'
import { Registry } from '../../storage-node/registry/registry.ts'
import { checkSender } from '../../storage-node/rest-api/check-sender.ts'
import type { StorageContext } from '../../storage-node/rest-api/context.ts'
import { storageSessionApi } from '../../storage-node/rest-api/storage-api.ts'
import { send } from '../../storage-node/topics/partition-writer.ts'
import { subscribedTopics } from '../../storage-node/topics/subscribed-topics.ts'
import { TopicWriter } from '../../storage-node/topics/topic-writer.ts'
import { Jobs } from '../../storage-node/wiring/jobs.ts'
import type { AssemblyEvents, AssemblyOptions, AssemblyWorld, RecoveredDisk } from './assembly-parts.ts'
import { createInternalTopic, createLetterTopic } from './internal-topics.ts'
import { type KafkaServer, newKafkaServer } from './kafka-server.ts'
import { quorumAt } from './quorum-view.ts'
import { RecordsHealth } from './records-health.ts'
import { RecordsSpace } from './records-space.ts'
import { recordsFolder } from './storage-records.ts'

export type AssemblyParts = {
  readonly options: AssemblyOptions
  readonly world: AssemblyWorld
  readonly recovered: RecoveredDisk
  readonly events: AssemblyEvents
}

/** What the process around a node adds to it. `changed` is called before the modules hear of new metadata. */
export type ProcessHooks = Required<Pick<StorageNodeHooks, 'listeners'>> &
  Pick<StorageNodeHooks, 'changed' | 'health'>

/** Loads the node's copy of the metadata, and builds all modules on it. The node registers only when it is started. */
export async function assembleStorageNode(parts: AssemblyParts): Promise<AssembledNode> {
  const http = parts.world.network.http(() => {
    const { incarnationId, url, clusterId } = node
    return { incarnationId, url, clusterId }
  })
  const node: StorageNode = newStorageNode(parts, http)
  await node.load()
  parts.events.loaded?.()
  return new AssembledNode(parts, node, http)
}

function newStorageNode({ options, world, recovered, events }: AssemblyParts, http: HttpClient): StorageNode {
  const { records, registration } = recovered
  const last = registration.find()
  return new StorageNode(
    {
      ...options.self,
      resources: () => ({
        ...world.diskSpace(),
        recordsBytes: records.bytes,
        journalFrames: records.nextFrame,
      }),
      incarnationId: world.uuid(),
      unansweredId: last?.incarnationId,
      previousBrokerEpoch: last?.brokerEpoch ?? null,
      damaged: last?.damaged ?? [],
    },
    {
      metadataNodes: new MetadataNodes(options.services.metadata, http),
      dialer: world.network.toController,
      copy: world.copy,
      disk: world.disk,
      clock: world.clock,
      events: events.node,
      strangers: events.strangers,
      lastRegistration: registration,
      // A write that waits for space is not one that hangs: the node says that its disk is full, and goes on serving readers.
      recordsWrite: () => (records.awaitedError === null ? records.writing : null),
    },
  )
}

/** The modules of a storage node, from the lowest up. A lower one reaches a higher one only through the callbacks that it gets here. */
export class AssembledNode {
  readonly node: StorageNode
  readonly http: HttpClient
  readonly broker: Broker
  readonly health: RecordsHealth
  readonly coordinators: Coordinators
  readonly registry: Registry
  readonly jobs: Jobs
  readonly kafka: KafkaServer
  /** For the REST endpoints. */
  readonly context: StorageContext
  readonly #parts: AssemblyParts
  readonly #space: RecordsSpace
  readonly #figures = new LeaderFigures()

  constructor(parts: AssemblyParts, node: StorageNode, http: HttpClient) {
    const { options, world, recovered, events } = parts
    this.#parts = parts
    this.node = node
    this.http = http
    this.#space = new RecordsSpace(
      {
        brokerId: node.brokerId,
        folder: recordsFolder(options.self.folder),
        freeBytesMin: options.freeBytesMin,
      },
      { disk: world.disk, clock: world.clock, log: events.log, mayCopy: may => this.broker.mayCopy(may) },
    )
    const broker = this.#newBroker()
    this.broker = broker
    const { expiryClock } = world
    this.health = new RecordsHealth({
      broker,
      records: recovered.records,
      space: this.#space,
      expiryClock,
      lostTransactions: () => this.coordinators.lostTransactions.all,
    })
    this.coordinators = this.#startCoordinators()
    this.registry = new Registry({
      broker,
      formats: world.formats,
      bytesMax: options.schemaBytesMax,
      createTopic: () => this.#createTopic(SCHEMAS_TOPIC),
      onBug: error => events.onBug(error, 'schema registry'),
    })
    this.jobs = new Jobs({
      broker,
      groups: this.coordinators.groups,
      budgets: options.jobs,
      createLetterTopic: name => createLetterTopic(name, node),
      onLetterFault: events.onLetterFault,
      onEviction: events.onEviction,
      topics: subscribedTopics(() => this.kafka.client, this.registry),
      oldLetters: (queue, topic, next) => readOldLetters(this.context, queue, topic, next),
      send: (topic, partition, batch) => send({ client: this.kafka.client, topic, partition }, batch),
      newProducerId: () => this.coordinators.producerIds.next(),
    })
    this.kafka = this.#newKafkaServer()
    this.context = this.#newContext()
  }

  #createTopic(name: string): Promise<void> {
    return createInternalTopic(name, this.node, this.#parts.options.services.storage)
  }

  #newBroker(): Broker {
    const { options, world, recovered, events } = this.#parts
    const { rewriter } = world
    const { observer } = events
    const { brokerId, image } = this.node
    const folder = recordsFolder(options.self.folder)
    const hasLogs = [...recovered.records.logs].length > 0
    return new Broker({
      clusterView: this.node,
      records: recovered.records,
      keptLogs: recovered.keptLogs,
      deletedLogs: new DeletedLogs(world.disk, folder),
      rollbackNote: new RollbackNote({ disk: world.disk, folder, brokerId, image, hasLogs }),
      clock: world.clock,
      expiryClock: world.cleanupClock ?? world.expiryClock,
      dialer: world.network.toBrokers,
      limits: options.broker,
      space: this.#space,
      events: events.records,
      tier: {
        bucket: world.bucket,
        controller: this.node.controller,
        events: events.tiers,
        uuid: world.uuid,
        isDiskLow: () => this.#space.isGettingLow,
        limits: options.tiers,
      },
      jobs: {
        leads: held => void this.jobs.schedules.of(held),
        unfinishedFrom: (held, group) => this.jobs.unfinishedFrom(held, group),
      },
      ...(rewriter && { rewriter }),
      ...(observer && { observer }),
    })
  }

  #startCoordinators(): Coordinators {
    const { options, world, events } = this.#parts
    const { full, onRebalance, transactionLost } = events
    return startCoordinators(options.coordinators, {
      broker: this.broker,
      clock: world.expiryClock,
      uuid: world.uuid,
      allocateProducerIds: () => this.node.controller.allocateProducerIds(),
      createTopic: name => this.#createTopic(name),
      transactionLost,
      onRebalance,
      ...(full && { full }),
    })
  }

  #newKafkaServer(): KafkaServer {
    const { options, world, events } = this.#parts
    const { node, broker, coordinators, jobs, registry, http } = this
    const { key, clock } = world
    return newKafkaServer(options.kafka, {
      node,
      broker,
      coordinators,
      jobs,
      registry,
      figures: this.#figures,
      requestServer: world.network.requestServer,
      security: world.security,
      gate: world.gate,
      disk: { folder: resolve(recordsFolder(options.self.folder)), space: world.diskSpace },
      quorum: () => quorumAt(node.controller.url, { http, key, clock, nodes: options.services.metadata }),
      onBug: events.onBug,
      onClosing: events.onClosing,
    })
  }

  #newContext(): StorageContext {
    const { key, clock, security, equipment, whyNoVoter } = this.#parts.world
    const { node, broker, coordinators, jobs, registry } = this
    const { client } = this.kafka
    return {
      node,
      broker,
      peers: broker.peerClient,
      coordinators,
      jobs,
      registry,
      client,
      writer: new TopicWriter(client, () => coordinators.producerIds.next(), security.audit),
      key,
      clock,
      security,
      equipment,
      ...(whyNoVoter && { whyNoVoter }),
      checkSender: (route, call) => checkSender(node, broker, route, call),
      createAuditTopic: () => this.#createTopic(AUDIT_TOPIC),
      logOf: (topicId, partition) => broker.hosted(topicId, partition) ?? null,
      recordsBytes: () => this.#parts.recovered.records.bytes,
      recentVersions: new RecentVersions(),
      figures: this.#figures,
    }
  }

  /** Lets the node find its controller and register. Its ports must be open by now. */
  start({ listeners, changed, health }: ProcessHooks): void {
    const sessionApi = storageSessionApi(this.context, this.#parts.events.onBug)
    this.node.start({
      listeners,
      respond: (name, body) => sessionApi.answer(name, body, null),
      changed: () => {
        changed?.()
        this.#metadataChanged()
      },
      recordsFault: () => this.#space.fault,
      health: () => ({ ...this.health.report, ...health?.() }),
    })
  }

  #metadataChanged(): void {
    const { image, serves } = this.node
    const { producerIds } = this.coordinators
    this.broker.metadataChanged()
    this.registry.metadataChanged()
    this.context.recentVersions.note(image.version, this.#parts.world.clock.epoch())
    if (serves) producerIds.stockUp()
  }

  /** Other brokers lead before this one stops serving. `afterHandOver` runs in between. */
  async stop(afterHandOver: () => Promise<void> | void): Promise<void> {
    await this.node.stop()
    await afterHandOver()
    this.coordinators.stop()
    this.registry.stop()
    this.jobs.stop()
    this.broker.peerClient.stop()
    await this.kafka.server.close()
    this.#space.stop()
    await this.broker.stop()
  }
}
