import { FatalError, messageOf } from 'dmq-wire/base/errors'
import type { OnClosing } from '../../shared/io/closing.ts'
import { connectionsMax } from '../../shared/io/descriptors.ts'
import type { RequestServer } from '../../shared/io/request-server.ts'
import type { Sockets } from '../../shared/io/sockets.ts'
import type { Listener } from '../../shared/metadata/broker.ts'
import type { Broker } from '../../storage-node/broker/broker.ts'
import type { Coordinators } from '../../storage-node/coordinators/coordinators.ts'
import type { KafkaContext } from '../../storage-node/kafka-api/handler.ts'
import { isProduce, KafkaApi, type KafkaGate } from '../../storage-node/kafka-api/kafka-api.ts'
import { LeaderClient } from '../../storage-node/kafka-api/leader-client.ts'
import type { LoginOptions } from '../../storage-node/kafka-api/login/login.ts'
import { FetchSessions } from '../../storage-node/kafka-api/records/fetch-sessions.ts'
import { RefusedBatches } from '../../storage-node/kafka-api/records/refused-batches.ts'
import { ShareSessions } from '../../storage-node/kafka-api/share/share-sessions.ts'
import type { StorageNode } from '../../storage-node/node/storage-node.ts'
import type { Registry } from '../../storage-node/registry/registry.ts'
import type { Jobs } from '../../storage-node/wiring/jobs.ts'
import type { MemoryBudgets } from './memory-budgets.ts'
import type { SecuredListener } from './secured-listeners.ts'

const MIB = 1024 * 1024
const REQUEST_BYTES_MAX = 100 * MIB

export type KafkaServerOptions = {
  /** Left out: no listener has SASL. */
  readonly login?: LoginOptions
  /** Set when topics that clients name are created if there are none. */
  readonly createsTopics: boolean
  readonly budgets: Pick<MemoryBudgets, 'requestBytes' | 'fetchedPartitions'>
  readonly sendsFiles: boolean
}

export type KafkaParts = Pick<KafkaContext, 'security' | 'disk' | 'quorum' | 'figures'> & {
  readonly requestServer: Sockets['requestServer']
  readonly node: StorageNode
  readonly broker: Broker
  readonly coordinators: Coordinators
  readonly jobs: Jobs
  readonly registry: Registry
  readonly gate: KafkaGate | undefined
  readonly onBug: (error: unknown, name: string) => void
  readonly onClosing: OnClosing
}

/** Kafka's APIs on a storage node. Without listeners they serve REST and other storage nodes only. */
export type KafkaServer = {
  readonly server: RequestServer
  readonly api: KafkaApi
  readonly fetchSessions: FetchSessions
  /** Sends the requests of this node itself. */
  readonly client: LeaderClient
}

export function newKafkaServer(
  { login, createsTopics, budgets, sendsFiles }: KafkaServerOptions,
  { requestServer, node, coordinators, jobs, gate, onBug, onClosing, ...context }: KafkaParts,
): KafkaServer {
  const { broker } = context
  const server = requestServer(
    {
      requestBytesMax: REQUEST_BYTES_MAX,
      memoryBytesMax: budgets.requestBytes,
      connectionsMax: connectionsMax(),
      mayOverlap: isProduce,
      isReused: isProduce,
      sendsFiles,
      onClosing,
      isUnauthenticated: client => api.loginOf(client).isUnauthenticated,
    },
    broker.clock,
    (request, from, tookEffect, loan) => api.answer(request, from, tookEffect, loan),
  )

  const { shares: delivery, schedules } = jobs
  const fetchSessions = new FetchSessions(budgets.fetchedPartitions, node.incarnationId)
  const api: KafkaApi = new KafkaApi(
    {
      ...context,
      ...coordinators,
      delivery,
      schedules,
      cursorOf: (queue, topic) => jobs.cursorOf(queue, topic),
      mayHaveWorkers: queue => jobs.mayHaveWorkers(queue),
      controller: node.controller,
      createsTopics,
      reauthMs: login?.lifetimeMs ?? 0,
      memory: server,
      fetchSessions,
      shareSessions: new ShareSessions(delivery, budgets.fetchedPartitions),
      leaders: () => client,
      refusedBatches: new RefusedBatches(),
    },
    onBug,
    gate,
    login,
  )
  const client: LeaderClient = new LeaderClient(broker, api)
  client.serve()
  return { server, api, fetchSessions, client }
}

/** Opens a port. Returns the address that clients are told. */
export async function listenForKafka({ server }: KafkaServer, listener: SecuredListener): Promise<Listener> {
  const { name, host, port, advertised } = listener
  const listens = await server.listen(listener).catch((error: unknown) => {
    throw new FatalError(
      `cannot serve Kafka's protocol at ${host}:${port} (${messageOf(error)}); --kafka-port or --listeners says where`,
    )
  })
  return { name, host: advertised.host, port: advertised.port ?? listens }
}
