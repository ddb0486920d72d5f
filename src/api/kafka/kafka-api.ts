import { Histogram, LATENCY_BOUNDS_MS } from '../../base/histogram.ts'
import { Loan } from '../../base/memory-pool.ts'
import type { ClosingReason } from '../../io/closing.ts'
import type { Client, Response } from '../../io/request-connection.ts'
import type { AnyApi, Api } from '../../protocol/kafka/apis/api.ts'
import { apiVersions } from '../../protocol/kafka/apis/api-versions.ts'
import { PRODUCE_SERVED_FROM } from '../../protocol/kafka/apis/produce.ts'
import { BoundedReader } from '../../protocol/kafka/bounded-reader.ts'
import { KAFKA_ERRORS } from '../../protocol/kafka/error-codes.ts'
import { MalformedMessage, type WireReader } from '../../protocol/kafka/wire-reader.ts'
import { WireWriter } from '../../protocol/kafka/wire-writer.ts'
import { handleAlterConfigs, handleIncrementalAlterConfigs } from './admin/alter-configs.ts'
import { handleAlterReplicaLogDirs } from './admin/alter-replica-log-dirs.ts'
import { handleAlterClientQuotas, handleDescribeClientQuotas } from './admin/client-quotas.ts'
import { handleCreatePartitions } from './admin/create-partitions.ts'
import { handleCreateTopics } from './admin/create-topics.ts'
import { handleDeleteTopics } from './admin/delete-topics.ts'
import { handleDescribeCluster } from './admin/describe-cluster.ts'
import { handleDescribeConfigs } from './admin/describe-configs.ts'
import { handleDescribeLogDirs } from './admin/describe-log-dirs.ts'
import { handleDescribeQuorum } from './admin/describe-quorum.ts'
import { handleDescribeTopicPartitions } from './admin/describe-topic-partitions.ts'
import { handleElectLeaders } from './admin/elect-leaders.ts'
import { handleListConfigResources } from './admin/list-config-resources.ts'
import { handleMetadata } from './admin/metadata.ts'
import {
  handleAlterPartitionReassignments,
  handleListPartitionReassignments,
} from './admin/partition-reassignments.ts'
import { handleUnregisterBroker } from './admin/unregister-broker.ts'
import { featuresOf, handleUpdateFeatures } from './admin/update-features.ts'
import { handleConsumerGroupDescribe } from './groups/consumer-group-describe.ts'
import { handleConsumerGroupHeartbeat } from './groups/consumer-group-heartbeat.ts'
import { handleDeleteGroups } from './groups/delete-groups.ts'
import { handleDescribeGroups } from './groups/describe-groups.ts'
import { handleFindCoordinator } from './groups/find-coordinator.ts'
import { handleHeartbeat } from './groups/heartbeat.ts'
import { handleJoinGroup } from './groups/join-group.ts'
import { handleLeaveGroup } from './groups/leave-group.ts'
import { handleListGroups } from './groups/list-groups.ts'
import { handleOffsetCommit } from './groups/offset-commit.ts'
import { handleOffsetDelete } from './groups/offset-delete.ts'
import { handleOffsetFetch } from './groups/offset-fetch.ts'
import { handleSyncGroup } from './groups/sync-group.ts'
import {
  type Answer,
  CLOSE,
  handler,
  type KafkaCall,
  type KafkaContext,
  type KafkaHandler,
  NO_RESPONSE,
} from './handler.ts'
import { handleDeleteRecords } from './records/delete-records.ts'
import { handleDescribeProducers } from './records/describe-producers.ts'
import { handleFetch } from './records/fetch.ts'
import { handleListOffsets } from './records/list-offsets.ts'
import { handleOffsetForLeaderEpoch } from './records/offset-for-leader-epoch.ts'
import { handleProduce } from './records/produce.ts'
import {
  handleAlterUserScramCredentials,
  handleCreateAcls,
  handleDeleteAcls,
  handleDescribeAcls,
  handleDescribeUserScramCredentials,
} from './security/security.ts'
import { Throttle, type Usage } from './throttle.ts'
import { handleAddOffsetsToTxn } from './transactions/add-offsets-to-txn.ts'
import { handleAddPartitionsToTxn } from './transactions/add-partitions-to-txn.ts'
import { handleDescribeTransactions, handleListTransactions } from './transactions/describe-transactions.ts'
import { handleEndTxn } from './transactions/end-txn.ts'
import { handleInitProducerId } from './transactions/init-producer-id.ts'
import { handleTxnOffsetCommit } from './transactions/txn-offset-commit.ts'

const handleApiVersions = handler(apiVersions, ({ broker: { place } }, { clusterId = null, nodeId = -1 }) => {
  const answer = {
    apiKeys: HANDLERS.map(({ api }) => rowOf(api)),
    throttleTimeMs: 0,
    ...featuresOf(place.image),
  }
  if ((clusterId === null) !== (nodeId === -1)) return { ...answer, errorCode: KAFKA_ERRORS.INVALID_REQUEST }
  // The client has an address that now belongs to another broker (KIP-1242).
  const isLost =
    clusterId !== null && (nodeId !== place.brokerId || clusterId !== (place.clusterId ?? clusterId))
  return { ...answer, errorCode: isLost ? KAFKA_ERRORS.REBOOTSTRAP_REQUIRED : KAFKA_ERRORS.NONE }
})

/** One file per API, all of them listed here: an API that is not here is not advertised. */
const HANDLERS: readonly KafkaHandler[] = [
  handleProduce,
  handleFetch,
  handleListOffsets,
  handleMetadata,
  handleApiVersions,
  handleInitProducerId,
  handleOffsetForLeaderEpoch,
  handleFindCoordinator,
  handleJoinGroup,
  handleSyncGroup,
  handleHeartbeat,
  handleConsumerGroupHeartbeat,
  handleLeaveGroup,
  handleOffsetCommit,
  handleOffsetFetch,
  handleDescribeGroups,
  handleConsumerGroupDescribe,
  handleListGroups,
  handleDeleteGroups,
  handleOffsetDelete,
  handleAddPartitionsToTxn,
  handleAddOffsetsToTxn,
  handleEndTxn,
  handleTxnOffsetCommit,
  handleDeleteRecords,
  handleCreateTopics,
  handleDeleteTopics,
  handleCreatePartitions,
  handleDescribeConfigs,
  handleAlterConfigs,
  handleIncrementalAlterConfigs,
  handleListConfigResources,
  handleDescribeCluster,
  handleDescribeTopicPartitions,
  handleDescribeLogDirs,
  handleAlterReplicaLogDirs,
  handleDescribeQuorum,
  handleUnregisterBroker,
  handleUpdateFeatures,
  handleElectLeaders,
  handleAlterPartitionReassignments,
  handleListPartitionReassignments,
  handleDescribeProducers,
  handleDescribeTransactions,
  handleListTransactions,
  handleDescribeAcls,
  handleCreateAcls,
  handleDeleteAcls,
  handleDescribeClientQuotas,
  handleAlterClientQuotas,
  handleDescribeUserScramCredentials,
  handleAlterUserScramCredentials,
]

/** SaslHandshake and SaslAuthenticate. */
const SASL_KEYS = [17, 36]
const NO_LOGIN = 'it wants to log in, and nobody can yet. Set security.protocol=PLAINTEXT'

/** The user of every client, as Kafka names one that has not logged in. Nobody can log in yet. */
const USER = 'ANONYMOUS'
/** Longer client ids are cut to this many characters, because each id takes memory for a while. */
const CLIENT_ID_CHARACTERS = 255

export const SERVED_APIS: readonly Api[] = HANDLERS.map(({ api }) => api)
/** Names of the APIs, as Kafka calls them. */
export const API_NAMES: readonly string[] = SERVED_APIS.map(({ name }) => name)

type Header = {
  readonly key: number
  readonly version: number
  readonly correlationId: number
  readonly clientId: string | null
}

/** A request as it came, with its API and its client. */
export type SeenRequest = KafkaCall & { readonly api: string; readonly body: object }

/**
 * Stands between clients and handlers, and may hold up or change a request, its answer, or both. `answer` does the work, for this request or
 * another one of the same API and version.
 */
export type KafkaGate = (
  request: SeenRequest,
  answer: (body: object) => Promise<Answer<object>>,
) => Promise<Answer<object>>

/** Requests of Kafka's protocol, each answered by its handler. */
export class KafkaApi {
  /** Milliseconds from a request to its answer, by the name of the API. */
  readonly latencies = new Map(HANDLERS.map(({ api }) => [api.name, new Histogram(LATENCY_BOUNDS_MS)]))
  readonly #context: KafkaContext
  readonly #onBug: (error: unknown, name: string) => void
  readonly #gate: KafkaGate | undefined
  readonly #handlers = new Map(HANDLERS.map(one => [one.api.key, one]))
  readonly #throttle = new Throttle()

  constructor(context: KafkaContext, onBug: (error: unknown, name: string) => void, gate?: KafkaGate) {
    this.#context = context
    this.#onBug = onBug
    this.#gate = gate
  }

  /** Never rejects. A request that cannot be answered closes the connection, as with Kafka. */
  async answer(
    request: Buffer,
    client: Client,
    tookEffect: () => void = () => {},
    loan = new Loan(),
  ): Promise<Response> {
    const { clock } = this.#context.broker
    const began = clock.monotonic()
    let name = 'a request'
    let clientId: string | null = null
    const close = (reason: ClosingReason, text: string): Response => {
      client.explain?.({
        reason,
        text: clientId === null ? text : `client ${clientId.slice(0, CLIENT_ID_CHARACTERS)}: ${text}`,
      })
      return CLOSE
    }

    try {
      const reader = new BoundedReader(request)
      const header = readHeader(reader)
      const found = this.#handlers.get(header.key)
      clientId = header.clientId
      if (found === undefined)
        return close(
          'unknown_api',
          SASL_KEYS.includes(header.key)
            ? NO_LOGIN
            : `it sent a request with the API key ${header.key}, which is not served. See docs/reference/kafka-compatibility.md`,
        )
      name = `${found.api.name} ${header.version}`
      const min = found.api === handleProduce.api ? PRODUCE_SERVED_FROM : found.api.versions.min
      if (header.key !== apiVersions.key && (header.version < min || header.version > found.api.versions.max))
        return close(
          'unknown_version',
          `it sent ${name}; versions ${min} to ${found.api.versions.max} are served. Upgrade the client, or let it ask for the versions`,
        )

      const handled = this.#handle(
        found,
        { version: header.version, clientId, client, tookEffect, loan },
        reader,
      )
      const beganMs = clock.monotonic() - began
      const content = await handled

      const encoding = clock.monotonic()
      const response = encoded(found.api, header, content)
      const end = clock.monotonic()

      this.latencies.get(found.api.name)!.observe(end - began)
      const usage = usageOf(found.api, request, response, beganMs + end - encoding)
      const throttleTimeMs = this.#throttled(usage, header, client)
      // The oldest form of an answer has no field for the throttle time.
      if (throttleTimeMs === 0 || !content || content === TOO_NEW) return response
      return encoded(found.api, header, { ...content, throttleTimeMs })
    } catch (error) {
      if (error instanceof MalformedMessage)
        return close(
          'malformed',
          `${name} is malformed, or past a limit of docs/reference/limits.md: ${error.message}`,
        )
      this.#onBug(error, name)
      return CLOSE
    }
  }

  /** Holds a client that has used more than its quota. Returns for how many milliseconds; 0: it is not held. */
  #throttled(usage: Usage, { clientId }: Header, client: Client): number {
    const { place, clock } = this.#context.broker
    const { quotas } = place.image.cluster
    if (quotas === undefined) return 0
    const heldMs = this.#throttle.count(
      usage,
      { user: USER, clientId: clientId?.slice(0, CLIENT_ID_CHARACTERS) ?? '' },
      quotas,
      clock.monotonic(),
    )
    if (heldMs > 0) client.hold(heldMs)
    return heldMs
  }

  async #handle({ api, handle }: KafkaHandler, call: KafkaCall, reader: WireReader): Promise<Answer<object>> {
    const { version } = call
    if (version < api.versions.min || version > api.versions.max) return TOO_NEW
    if (version >= api.flexible) skipTags(reader)
    const request = api.request(version).read(reader)
    const served = api.key === apiVersions.key ? null : this.#context.broker.served()
    if (served !== null) await served
    if (this.#gate === undefined) return handle(this.#context, request as never, call)
    return this.#gate({ ...call, api: api.name, body: request }, async body =>
      handle(this.#context, body as never, call),
    )
  }
}

/** Produce is the only request that may begin while earlier ones of its connection wait for their syncs. Its handler keeps nothing of it. */
export function isProduce(request: Buffer): boolean {
  return request.length >= 2 && request.readInt16BE() === handleProduce.api.key
}

function readHeader(reader: WireReader): Header {
  return {
    key: reader.i16(),
    version: reader.i16(),
    correlationId: reader.i32(),
    // This text has the old form in all versions.
    clientId: reader.text(reader.i16()),
  }
}

function skipTags(reader: WireReader): void {
  for (let left = reader.count(reader.varint())!; left > 0; left--) {
    reader.varint()
    reader.bytes(reader.varint())
  }
}

/** Usage of one request, in the units of quotas. */
function usageOf({ key }: AnyApi, request: Buffer, response: Response, busyMs: number): Usage {
  // Percent of one second.
  const request_percentage = busyMs / 10
  if (key === handleProduce.api.key) return { request_percentage, producer_byte_rate: request.length }
  if (key !== handleFetch.api.key) return { request_percentage }
  const consumer_byte_rate = response?.reduce((sum, piece) => sum + piece.length, 0) ?? 0
  return { request_percentage, consumer_byte_rate }
}

function rowOf({ key, versions }: Pick<Api, 'key' | 'versions'>) {
  return { apiKey: key, minVersion: versions.min, maxVersion: versions.max }
}

/** Answers a version of ApiVersions that is not supported: in the oldest form, with the versions that are. The client asks again. */
const TOO_NEW = { errorCode: KAFKA_ERRORS.UNSUPPORTED_VERSION, apiKeys: [rowOf(apiVersions)] }

function encoded(
  { key, flexible, response }: AnyApi,
  { version: asked, correlationId }: Header,
  content: Answer<object>,
): Response {
  if (content === NO_RESPONSE || content === CLOSE) return content
  const version = content === TOO_NEW ? 0 : asked
  const writer = new WireWriter()
  // The length is known last.
  writer.i32(0)
  writer.i32(correlationId)
  // The header of ApiVersions never has tags: a client reads it before it knows what we speak.
  if (version >= flexible && key !== apiVersions.key) writer.varint(0)
  response(version).write(writer, content as Record<string, unknown>)
  const pieces = writer.finishPieces()
  ;(pieces[0] as Buffer).writeInt32BE(writer.length - 4)
  return pieces
}
