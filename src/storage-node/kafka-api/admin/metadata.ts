import { requestOf } from 'dmq-wire/rest/request'
import { onCluster, onTopic } from 'dmq-wire/security/acl'
import type { Image } from '../../../shared/metadata/image.ts'
import {
  GROUPS_TOPIC,
  INTERNAL_TOPICS,
  TRANSACTIONS_TOPIC,
} from '../../../shared/metadata/internal-topics.ts'
import { knownTopics } from '../../../shared/metadata/known-topics.ts'
import { membersOf } from '../../../shared/metadata/replication.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import { type Topic, topicNameFault } from '../../../shared/metadata/topic.ts'
import { allowingOffline, topicDefaults } from '../../../shared/metadata/topic-defaults.ts'
import { metadata, NO_OPERATIONS } from '../../../shared/protocol/kafka/apis/metadata.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../shared/protocol/kafka/fields.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { CreateTopicBody } from '../../../shared/protocol/rest/schemas.ts'
import type { Access } from '../../../shared/security/access.ts'
import { kafkaAddressOf } from '../../broker/listener.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { IN_HANDLER } from '../rights.ts'
import { catchUp, change } from './controller-change.ts'

type Wanted = { readonly topicId: string; readonly name: string | null }

type OperationsOn = (topic: string) => number

const CREATES_BY_REQUEST_FROM = 4
/** Answers of older versions have a name for each topic, though requests need none. */
const NAMELESS_FROM = 12

export const handleMetadata = handler(
  metadata,
  // DESCRIBE on each topic, before any is created. A list of all leaves the others out.
  IN_HANDLER,
  async (context, request, { version, client, access }) => {
    const { topics } = request
    const { clusterView } = context.broker
    // The oldest version has no other way to ask for everything.
    const isAll = topics === null || (version === 0 && topics.length === 0)
    const named = isAll ? [] : distinct(topics)

    const isAllowed = version < CREATES_BY_REQUEST_FROM || request.allowAutoTopicCreation
    const creates = isAllowed && context.createsTopics
    const denied = new Set(
      access.isJudged ? named.filter(each => !mayKnow(access, clusterView.image, each, creates)) : [],
    )
    const wanted = named.filter(each => !denied.has(each))
    if (creates) await createMissing(context, wanted)

    const { image } = clusterView
    const brokers = brokersOf(image, client.listener)
    const view = { image, reachable: new Set(brokers.map(({ nodeId }) => nodeId)), version, creates }

    const topicOperations: OperationsOn = name =>
      request.includeTopicAuthorizedOperations ? access.operationsOn('TOPIC', name) : NO_OPERATIONS
    return {
      throttleTimeMs: 0,
      brokers,
      clusterId: clusterView.clusterId,
      // The node that is named here gets administrative requests; this one is as good as any.
      controllerId: clusterView.brokerId,
      topics: isAll
        ? knownTopics(access, image).map(name => described(view, image.topic(name)!, topicOperations))
        : named.map(each =>
            denied.has(each)
              ? unknown(view, each, KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED)
              : found(view, each, topicOperations),
          ),
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? clusterOperations(access)
        : NO_OPERATIONS,
      errorCode: KAFKA_ERRORS.NONE,
    }
  },
)

/** A topic that the client may not describe looks the same whether it is there or not. */
function mayKnow(access: Access, image: Image, { topicId, name: given }: Wanted, creates: boolean): boolean {
  const name = topicId === NO_UUID ? (given ?? '') : image.topicById(topicId)?.name
  if (name === undefined) return true
  if (!access.may(onTopic('DESCRIBE', name))) return false
  const isCreated = creates && image.topic(name) === undefined
  return !isCreated || access.isGranted(onCluster('CREATE')) || access.may(onTopic('CREATE', name))
}

export function clusterOperations(access: Access): number {
  return access.sees(onCluster('DESCRIBE')) ? access.operationsOn('CLUSTER') : 0
}

/** Creates the topics that a client names and that are not there. */
async function createMissing(context: KafkaContext, wanted: readonly Wanted[]): Promise<void> {
  const { image } = context.broker.clusterView
  const names = wanted.flatMap(({ name }) =>
    name === null || image.topic(name) !== undefined || topicNameFault(name) !== null ? [] : name,
  )

  const size = { ...topicDefaults(image), ...allowingOffline(image) }
  await Promise.all(
    names.map(topicName => {
      if (topicName === GROUPS_TOPIC) return context.groups.createTopic()
      if (topicName === TRANSACTIONS_TOPIC) return context.transactions.createTopic()
      return create(context, { topicName, ...size })
    }),
  )
}

/** Creates a topic. If another client was faster, waits until this node knows the topic too. */
async function create(context: KafkaContext, body: CreateTopicBody): Promise<void> {
  const { errorCode } = await change(context, requestOf(routes.createTopic, { body }))
  if (errorCode === KAFKA_ERRORS.TOPIC_ALREADY_EXISTS) await catchUp(context)
}

/** Each topic is described once, however often it is named. */
function distinct(topics: readonly Wanted[]): Wanted[] {
  const keyOf = ({ topicId, name }: Wanted): string => (topicId === NO_UUID ? `name ${name}` : topicId)
  return [...new Map(topics.map(topic => [keyOf(topic), topic])).values()]
}

/** The brokers that clients of that listener can reach. */
export function brokersOf(image: Image, listener: string) {
  return image.brokers().flatMap(({ brokerId, rack }) => {
    const address = kafkaAddressOf(image, brokerId, listener)
    return address === null ? [] : [{ nodeId: brokerId, ...address, rack }]
  })
}

/** The cluster as one client sees it. */
export type View = {
  readonly image: Image
  /** Brokers that the client can reach: they have the listener that it uses. */
  readonly reachable: ReadonlySet<number>
  /** The version of its request. */
  readonly version: number
  /** Topics that it names are created. */
  readonly creates: boolean
}

function found(view: View, { topicId, name }: Wanted, topicOperations: OperationsOn) {
  const { image } = view
  const topic = topicId === NO_UUID ? image.topic(name ?? '') : image.topicById(topicId)
  if (topic !== undefined) return described(view, topic, topicOperations)
  const errorCode = topicId === NO_UUID ? missing(view, name ?? '') : KAFKA_ERRORS.UNKNOWN_TOPIC_ID
  return unknown(view, { topicId, name }, errorCode)
}

function unknown(view: View, { topicId, name }: Wanted, errorCode: number) {
  return {
    errorCode,
    name: view.version < NAMELESS_FROM ? (name ?? '') : name,
    topicId,
    isInternal: false,
    partitions: [],
    topicAuthorizedOperations: NO_OPERATIONS,
  }
}

/** Returns the error for a topic that is not there. One that could not be created just now may be there later: clients ask again. */
function missing({ creates }: View, name: string): number {
  if (topicNameFault(name) !== null) return KAFKA_ERRORS.INVALID_TOPIC_EXCEPTION
  return creates ? KAFKA_ERRORS.LEADER_NOT_AVAILABLE : KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION
}

function described(view: View, topic: Topic, topicOperations: OperationsOn) {
  const { image } = view
  return {
    errorCode: KAFKA_ERRORS.NONE,
    name: topic.name,
    topicId: topic.id,
    isInternal: INTERNAL_TOPICS.has(topic.name),
    partitions: image.partitionsOf(topic).map(partition => describedPartition(view, partition)),
    topicAuthorizedOperations: topicOperations(topic.name),
  }
}

export function describedPartition(view: View, { id, leader, leaderEpoch, replicas, isr }: Partition) {
  const { image, reachable } = view
  return {
    errorCode: leaderFault(leader, view),
    partitionIndex: id,
    leaderId: leader !== null && reachable.has(leader) ? leader : -1,
    leaderEpoch,
    replicaNodes: [...replicas],
    isrNodes: membersOf(replicas, isr),
    offlineReplicas: replicas.filter(brokerId => !image.isActive(brokerId)),
  }
}

/** Older clients know nothing of listeners. */
const TELLS_LISTENERS_FROM = 6

function leaderFault(leader: number | null, { reachable, version }: View): number {
  if (leader !== null && reachable.has(leader)) return KAFKA_ERRORS.NONE
  const isElsewhere = leader !== null && version >= TELLS_LISTENERS_FROM
  return isElsewhere ? KAFKA_ERRORS.LISTENER_NOT_FOUND : KAFKA_ERRORS.LEADER_NOT_AVAILABLE
}
