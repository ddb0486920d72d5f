import { BrokerSchema, Host, HostId, ListenerSchema, Port } from 'dmq-wire/rest/broker-schemas'
import {
  ConfigValue,
  closed,
  described,
  Id,
  MapOf,
  Nullable,
  open,
  Text,
  Time,
  Version,
} from 'dmq-wire/rest/fields'
import { read, wait } from 'dmq-wire/rest/queries'
import { type Static, Type } from 'typebox'
import { DAMAGED_MAX } from '../../metadata/commands/register-broker.ts'
import type { Reassignment } from '../../metadata/replication.ts'
import { ExpandIsr } from './isr-schemas.ts'
import { MinIsrNotes } from './move-schemas.ts'
import { MetadataProcess } from './node-schemas.ts'

/**
 * The bodies of the REST contract. One definition gives the TypeScript type, the check of requests and the OpenAPI document. Bodies that users send
 * are closed (an unknown field is an error). Bodies that nodes send each other are open, so that releases can be mixed.
 */
export const ErrorBody = Type.Object(
  {
    error: Type.Object({
      code: Type.String(),
      message: Type.String(),
      details: Type.Optional(Type.Record(Type.String(), Type.Unknown())),
    }),
  },
  { description: 'why not' },
)

// Bodies of requests.

const TopicName = Type.String({
  minLength: 1,
  maxLength: 1_000,
  description: '1 to 249 of a-z A-Z 0-9 . _ -',
})
const Replicas = Type.Array(Id, { minItems: 1, maxItems: 30 })
const Assignments = Type.Array(Replicas, {
  minItems: 1,
  maxItems: 10_000,
  description: 'a list of brokers per partition, preferred leader first',
})
const PartitionCount = Type.Integer({ minimum: 1, maximum: 10_000 })

export const CreateTopicBody = Type.Object(
  {
    topicName: TopicName,
    numPartitions: Type.Optional(
      described(PartitionCount, 'the number of partitions. Left out: num.partitions of the cluster'),
    ),
    replicationFactor: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 30,
        description:
          'replicas of each partition. Left out: default.replication.factor of the cluster, which is 3, or the number of its hosts if that is less',
      }),
    ),
    allowOffline: Type.Optional(
      Type.Boolean({
        description:
          'true: if fewer hosts are online than replicationFactor, others get the remaining replicas, and copy them when they are back. Without replicationFactor that is always so',
      }),
    ),
    assignments: Type.Optional(Assignments),
    config: Type.Optional(
      described(
        MapOf(ConfigValue, { keyLengthMax: 200, entriesMax: 100 }),
        "topic configs by Kafka's names, such as retention.ms",
      ),
    ),
    validateOnly: Type.Optional(
      Type.Boolean({ description: 'true: checks the request, and creates nothing' }),
    ),
  },
  closed,
)
export type CreateTopicBody = Static<typeof CreateTopicBody>

export const UpdateTopicBody = Type.Object(
  {
    config: Type.Optional(
      described(
        MapOf(Nullable(ConfigValue), { keyLengthMax: 200, entriesMax: 100 }),
        'topic configs to change; null returns one to its default',
      ),
    ),
    replicationFactor: Type.Optional(
      Type.Integer({ minimum: 1, maximum: 30, description: 'the new number of replicas of each partition' }),
    ),
    validateOnly: Type.Optional(
      Type.Boolean({ description: 'true: checks the configs, and changes nothing' }),
    ),
  },
  { ...closed, minProperties: 1 },
)
export type UpdateTopicBody = Static<typeof UpdateTopicBody>

export const CreatePartitionsBody = Type.Object(
  {
    numPartitions: Type.Integer({ minimum: 1, maximum: 1_000_000, description: 'the new total' }),
    assignments: Type.Optional(Assignments),
    validateOnly: Type.Optional(Type.Boolean({ description: 'true: checks the request, and adds nothing' })),
  },
  closed,
)
export type CreatePartitionsBody = Static<typeof CreatePartitionsBody>

const Resources = MapOf(Type.Number(), { keyLengthMax: 100, entriesMax: 50 })
/** A header of a registration, and no field, because older controllers refuse fields that they do not know. */
export const REPLACES_EPOCH = 'dmq-replaces-epoch'

export const RegisterBrokerBody = Type.Object(
  {
    brokerId: Id,
    host: Host,
    port: Port,
    rack: Type.Optional(Nullable(Text(200))),
    hostId: Type.Optional(HostId),
    resources: Type.Optional(Resources),
    listeners: Type.Optional(Type.Array(ListenerSchema, { maxItems: 20 })),
    incarnationId: Type.Optional(Text(64)),
    previousBrokerEpoch: Type.Optional(Version),
    damaged: Type.Optional(
      Type.Array(Type.Object({ topicId: Text(36), partition: Id }, closed), {
        maxItems: DAMAGED_MAX,
        description:
          'partitions of which something is missing that was acknowledged; of all others nothing is, if previousBrokerEpoch is right',
      }),
    ),
    pairedMetadataServiceId: Type.Optional(Id),
    clusterId: Type.Optional(Text(64)),
  },
  closed,
)
export type RegisterBrokerBody = Static<typeof RegisterBrokerBody>

export const HeartbeatBody = Type.Object(
  {
    brokerId: Id,
    timestamp: Time,
    metadataVersion: Version,
    recoveryEpoch: Type.Optional(Version),
    brokerEpoch: Type.Optional(Version),
    stateHash: Type.Optional(Text(64)),
    wantFence: Type.Optional(Type.Boolean()),
    wantShutdown: Type.Optional(Type.Boolean()),
    resources: Type.Optional(Resources),
    health: Type.Optional(Type.Record(Type.String(), Type.Unknown(), { maxProperties: 50 })),
  },
  open,
)
export type HeartbeatBody = Static<typeof HeartbeatBody>

const IsrMember = Type.Object({ brokerId: Id, brokerEpoch: Version }, open)
export const AlterPartitionsBody = Type.Object(
  {
    brokerId: Id,
    brokerEpoch: Version,
    changes: Type.Array(
      Type.Object(
        {
          topic: TopicName,
          topicId: Type.Optional(Text(64)),
          partition: Id,
          leaderEpoch: Version,
          partitionEpoch: Version,
          newIsr: Type.Array(IsrMember, { minItems: 1, maxItems: 30 }),
        },
        open,
      ),
      { minItems: 1, maxItems: 2_000 },
    ),
  },
  open,
)
export type AlterPartitionsBody = Static<typeof AlterPartitionsBody>

// Parameters of requests.

export const PlannedWriteQuery = Type.Object(
  {
    ...wait,
    ifVersion: Type.Optional(
      Type.Integer({ minimum: 0, description: 'only if the metadata still has the version of the plan' }),
    ),
  },
  closed,
)

export const ReadQuery = Type.Object(read, closed)
export type ReadQuery = Static<typeof ReadQuery>

const storagePage = {
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 10_000 })),
  after: Type.Optional(Type.Integer({ minimum: 0, description: '`next` of the page before' })),
}
export const StoragePageQuery = Type.Object(storagePage, closed)
export type StoragePageQuery = Static<typeof StoragePageQuery>

/** There may be hundreds of thousands of partitions. `partitions=false` leaves them out, and `limit` gives a page of them. */
export const StorageStatusQuery = Type.Object(
  { partitions: Type.Optional(Type.Boolean()), ...storagePage },
  closed,
)
export type StorageStatusQuery = Static<typeof StorageStatusQuery>

/** The fields of a storage node's status that clients read. */
export type StorageStatus = {
  readonly brokerId: number
  readonly incarnationId: string
  readonly clusterId: string | null
  readonly metadataVersion: number
}

export const ListTopicsQuery = Type.Object(
  {
    ...read,
    limit: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 10_000,
        description: 'the maximum number of topics in the response',
      }),
    ),
    after: Type.Optional(
      Type.String({
        maxLength: 249,
        description: 'lists the topics after this name: the `next` of the page before',
      }),
    ),
  },
  closed,
)
export type ListTopicsQuery = Static<typeof ListTopicsQuery>

/** `force`: delete although something is lost. */
export const DeleteQuery = Type.Object(
  {
    ...wait,
    force: Type.Optional(Type.Boolean({ description: 'true: deletes it even if data is lost with it' })),
  },
  closed,
)
export type DeleteQuery = Static<typeof DeleteQuery>

const TopicNameParam = Type.String({ minLength: 1, maxLength: 1_000 })
export const TopicParams = Type.Object({ name: described(TopicNameParam, 'the name of the topic') })
export type TopicParams = Static<typeof TopicParams>
export const PartitionParams = Type.Object({
  name: described(TopicNameParam, 'the name of the topic'),
  id: described(Id, 'the number of the partition'),
})
export type PartitionParams = Static<typeof PartitionParams>
export const BrokerParams = Type.Object({ brokerId: Id })
export type BrokerParams = Static<typeof BrokerParams>

// Answers.

export const NotModified = Type.Null({ description: 'the client has this version already' })
export const ReadinessSchema = Type.Object({ status: Type.String(), reasons: Type.Array(Type.String()) })

export const PartitionSchema = Type.Object({
  id: described(Id, 'the number of the partition'),
  leader: Nullable(described(Id, 'the id of the broker that leads it; null: it has no leader')),
  leaderEpoch: described(Version, 'rises with each change of its leader'),
  partitionEpoch: described(Version, 'rises with each change of its leader, replicas or ISR'),
  replicas: Type.Array(Id, { description: 'the brokers that have a replica, the preferred leader first' }),
  isr: Type.Array(Id, { description: 'the brokers whose replicas are in sync' }),
  elr: Type.Array(Id, {
    description: 'eligible leader replicas: brokers outside the ISR that have all committed records',
  }),
  lastKnownLeader: Nullable(
    described(Id, 'for a partition without a leader: the broker that led it last, if that is known'),
  ),
  offlineReplicas: Type.Array(Id, { description: 'the replicas whose brokers are offline' }),
  addingReplicas: Type.Array(Id, { description: 'the brokers that a running reassignment adds' }),
  removingReplicas: Type.Array(Id, { description: 'the brokers that a running reassignment removes' }),
  reassignment: Nullable(
    Type.Object(
      {
        target: Type.Array(Id, { description: 'the replicas that it will have' }),
        cause: described(
          Type.Unsafe<Reassignment['cause']>(Type.String()),
          'what has asked for the reassignment',
        ),
        startedAt: described(
          Time,
          'when it began, or was requested if it still waits, in epoch milliseconds',
        ),
        waiting: Type.Optional(
          Type.Literal(true, { description: 'it has not begun: others are moved first' }),
        ),
      },
      { description: 'its running or waiting reassignment; null: it has none' },
    ),
  ),
  createdAt: described(Time, 'when the partition was created, in epoch milliseconds'),
  modifiedAt: described(Time, 'when it last changed, in epoch milliseconds'),
})
export type PartitionView = Static<typeof PartitionSchema>

const topicRow = {
  topicName: Type.String({ description: 'the name of the topic' }),
  topicId: Type.String({ description: 'its unique id; a later topic with the same name gets another' }),
  numPartitions: Type.Integer({ description: 'the number of partitions' }),
  replicationFactor: Type.Integer({ description: 'the number of replicas of each partition' }),
  config: Type.Record(Type.String(), Type.String(), {
    description: 'its own configs, and min.insync.replicas where that is 2 by default',
  }),
  ownConfig: Type.Optional(
    Type.Record(Type.String(), Type.String(), {
      description: 'only the configs that were set for the topic',
    }),
  ),
  createdAt: described(Time, 'when the topic was created, in epoch milliseconds'),
  modifiedAt: described(Time, 'when it last changed, in epoch milliseconds'),
}
export const TopicSchema = Type.Object({
  ...topicRow,
  partitions: Type.Array(PartitionSchema, { description: 'its partitions, with their leaders and replicas' }),
})
export type TopicView = Static<typeof TopicSchema>
export const UpdatedTopicSchema = Type.Object({ ...TopicSchema.properties, notes: MinIsrNotes })
export const ValidTopicSchema = Type.Object(
  { valid: Type.Boolean({ description: 'always true: an invalid request gets an error' }) },
  { description: 'validateOnly: it could be created' },
)
export const TopicListSchema = Type.Object({
  version: described(Version, 'the version of the metadata that was read'),
  topics: Type.Array(Type.Object(topicRow), {
    description: 'the topics that the caller may describe, ordered by name',
  }),
  next: Type.Optional(Type.String({ description: 'pass as `after` for the next page' })),
})

export const ControllerSchema = Type.Object({
  controllerId: Id,
  url: Type.String(),
  term: Version,
  state: Type.Literal('LEADER'),
  nodeId: Id,
  nodeState: Type.String({ description: 'LEADER, FOLLOWER, CANDIDATE or LEARNER' }),
})

export const ClusterSchema = Type.Object({
  version: Version,
  clusterId: Nullable(Type.String()),
  controllerId: Nullable(Id),
  brokers: Type.Array(BrokerSchema),
  topics: Type.Array(TopicSchema),
})

export const ClusterSummarySchema = Type.Object({
  version: Version,
  clusterId: Nullable(Type.String()),
  controllerId: Nullable(Id),
  brokers: Type.Array(BrokerSchema),
  topics: Type.Integer(),
  partitions: Type.Object({
    total: Type.Integer(),
    leaderless: Type.Integer(),
    underReplicated: Type.Integer({
      description: 'replicas are missing from the ISR; those that are just being added do not count',
    }),
    moving: Type.Integer(),
    waitingToMove: Type.Integer(),
  }),
})
export type ClusterSummary = Static<typeof ClusterSummarySchema>

export const LeaderSchema = Type.Object({
  brokerId: described(Id, 'the id of the broker that leads the partition'),
  host: Type.String({ description: 'the host of that broker' }),
  port: Type.Integer({ description: 'its REST port' }),
  leaderEpoch: described(Version, 'rises with each change of the leader'),
})

export const HeartbeatAnswer = Type.Object({
  ack: Type.Boolean(),
  currentVersion: Version,
  controllerTerm: Version,
  timestamp: Time,
  brokerStatus: Type.String(),
  instructions: Type.Array(Type.String()),
  expandIsr: ExpandIsr,
  metadataNodes: Type.Optional(
    Type.Array(MetadataProcess, { description: 'whose requests the storage node is to take' }),
  ),
})
export type HeartbeatAnswer = Static<typeof HeartbeatAnswer>

export const AlterPartitionsAnswer = Type.Object({
  results: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: Id,
      isr: Type.Optional(Type.Array(Id)),
      leaderEpoch: Type.Optional(Version),
      partitionEpoch: Type.Optional(Version),
      error: Type.Optional(Type.Object({ code: Type.String(), message: Type.String() })),
    }),
  ),
})
