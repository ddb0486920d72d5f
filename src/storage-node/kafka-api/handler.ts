import type { Loan } from '../../shared/base/memory-pool.ts'
import type { Client } from '../../shared/io/request-client.ts'
import type { RequestServer } from '../../shared/io/request-server.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../shared/protocol/kafka/apis/api.ts'
import type { QuorumView } from '../../shared/protocol/rest/raft-schemas.ts'
import type { Access } from '../../shared/security/access.ts'
import type { Security } from '../../shared/security/security.ts'
import type { Broker } from '../broker/broker.ts'
import type { LeaderFigures } from '../broker/leader-figures.ts'
import type { GroupCoordinator } from '../coordinators/groups/group-coordinator.ts'
import type { ProducerIds } from '../coordinators/producer-ids.ts'
import type { MarkerWriter } from '../coordinators/transactions/marker-writer.ts'
import type { TransactionCoordinator } from '../coordinators/transactions/transaction-coordinator.ts'
import type { WriteCheck } from '../coordinators/transactions/write-check.ts'
import type { QueueLogs } from '../jobs/leader/queue-logs.ts'
import type { ControllerRequests } from '../node/controller-requests.ts'
import type { Registry } from '../registry/registry.ts'
import type { ShareLeaders } from '../share-groups/share-leaders.ts'
import type { Jobs } from '../wiring/jobs.ts'
import type { LeaderClient } from './leader-client.ts'
import type { Login } from './login/login.ts'
import type { FetchSessions } from './records/fetch-sessions.ts'
import type { RefusedBatches } from './records/refused-batches.ts'
import { guardOf, type Rights } from './rights.ts'
import type { ShareSessions } from './share/share-sessions.ts'

/** Everything that the handlers of Kafka's APIs work with. */
export type KafkaContext = {
  readonly broker: Broker
  readonly registry: Pick<Registry, 'known' | 'current'>
  readonly security: Security
  readonly producerIds: ProducerIds
  readonly groups: GroupCoordinator
  readonly delivery: ShareLeaders
  readonly schedules: QueueLogs
  readonly cursorOf: Jobs['cursorOf']
  readonly mayHaveWorkers: Jobs['mayHaveWorkers']
  readonly transactions: TransactionCoordinator
  readonly writeCheck: WriteCheck
  readonly markers: Pick<MarkerWriter, 'write'>
  /** Takes changes that clients want. */
  readonly controller: Pick<ControllerRequests, 'change'>
  /** True if a topic is made when a client names it and it is not there. */
  readonly createsTopics: boolean
  /** `connections.max.reauth.ms`. Left out: no listener has SASL. */
  readonly reauthMs?: number
  /** Null: no controller answers. */
  readonly quorum: () => Promise<QuorumView | null>
  /** The folder of the records, and the space on its disk. */
  readonly disk: {
    readonly folder: string
    readonly space: () => { readonly diskBytesTotal: number; readonly diskBytesFree: number }
  }
  /** Memory for records that are read from logs. */
  readonly memory: Pick<RequestServer, 'reserve' | 'memoryBytesMax'>
  readonly fetchSessions: FetchSessions
  readonly shareSessions: ShareSessions
  /** Asks the leaders of partitions, in the name of the cluster. */
  readonly leaders: () => Pick<LeaderClient, 'leaderOf' | 'ask'>
  readonly refusedBatches: RefusedBatches
  /** Left out: nobody asks what is read. */
  readonly figures?: Pick<LeaderFigures, 'countFetched'> | undefined
}

/** Version of a request, and the client that sent it. */
export type KafkaCall = {
  readonly version: number
  readonly clientId: string | null
  readonly client: Client
  readonly login: Login
  /** What the caller may do. One that has still to log in is anonymous here, and reaches no handler that asks. */
  readonly access: Access
  /** Says that the request has changed all that it will. The next Produce of the connection then begins before the answer. */
  readonly tookEffect: () => void
  /** Ends when the answer is sent. */
  readonly loan: Loan
}

/** Returned by `handle` instead of a response: the client wants none. */
export const NO_RESPONSE = null
/** The connection is closed: to a producer that wants no answers it is the only sign that something is wrong. */
export const CLOSE = undefined

export type Answer<T> = T | typeof NO_RESPONSE | typeof CLOSE

type Handle<A extends AnyApi> = (
  context: KafkaContext,
  request: RequestOf<A>,
  call: KafkaCall,
) => Answer<ResponseOf<A>> | Promise<Answer<ResponseOf<A>>>

/** One API of Kafka's protocol, and the functions that answer its requests. */
export type KafkaHandler<A extends AnyApi = AnyApi> = {
  readonly api: A
  /** Does the work, whoever asks. */
  readonly handle: Handle<A>
  /** Does the part of it that the caller has the rights for. */
  readonly answer: Handle<A>
}

/** Only this makes a handler, so no API is served without its rights. */
export function handler<A extends AnyApi>(
  api: A,
  rights: NoInfer<Rights<A>>,
  handle: Handle<A>,
): KafkaHandler<A> {
  const guard = guardOf<A>(rights)
  const answer: Handle<A> = (context, request, call) => {
    const { access, version, client } = call
    if (guard === null || !access.isJudged) return handle(context, request, call)
    const allowed = async (part: RequestOf<A>) => (await handle(context, part, call)) as ResponseOf<A>
    return guard(request, {
      api,
      access,
      version,
      client,
      image: context.broker.clusterView.image,
      handle: allowed,
    })
  }
  return { api, handle, answer }
}
