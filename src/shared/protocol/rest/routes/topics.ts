import {
  clusterPermission,
  rights,
  STORAGE_NODES,
  textIn,
  topicOrClusterPermission,
  topicPermission,
} from 'dmq-wire/rest/needs'
import { WriteQuery } from 'dmq-wire/rest/queries'
import { metadataRoute } from 'dmq-wire/rest/route'
import { onCluster, onTopic } from 'dmq-wire/security/acl'
import { Type } from 'typebox'
import { DeletedRangesBody } from '../deletion-schemas.ts'
import { IsrStatusBatchAnswer, IsrStatusBatchBody } from '../isr-schemas.ts'
import { CopyList, TopicLogs } from '../log-schemas.ts'
import { TopicConfigs } from '../overview-schemas.ts'
import {
  AlterPartitionsAnswer,
  AlterPartitionsBody,
  CreatePartitionsBody,
  CreateTopicBody,
  DeleteQuery,
  LeaderSchema,
  ListTopicsQuery,
  NotModified,
  PartitionParams,
  PartitionSchema,
  ReadQuery,
  TopicListSchema,
  TopicParams,
  TopicSchema,
  UpdatedTopicSchema,
  UpdateTopicBody,
  ValidTopicSchema,
} from '../schemas.ts'
import { permissionsForTopicConfig } from '../topic-config-needs.ts'

export const alterPartitions = metadataRoute({
  name: 'alterPartitions',
  method: 'POST',
  path: '/partitions/alter',
  needs: STORAGE_NODES,
  schema: {
    summary: 'The leader of partitions sets their ISRs: compare and set, a result for each.',
    body: AlterPartitionsBody,
    querystring: WriteQuery,
    response: { 200: AlterPartitionsAnswer },
  },
})

export const createTopic = metadataRoute({
  name: 'createTopic',
  method: 'POST',
  path: '/topics',
  needs: rights(({ body }, access) => [
    ...(access.isGranted(onCluster('CREATE')) ? [] : [onTopic('CREATE', textIn(body.topicName))]),
    ...permissionsForTopicConfig(body.config),
  ]),
  mayBePassedOn: true,
  mayBeBatched: true,
  schema: {
    summary: 'Creates a topic.',
    description:
      'Give numPartitions and replicationFactor, or assignments, or neither for the defaults of the cluster. With validateOnly nothing is created.',
    body: CreateTopicBody,
    querystring: WriteQuery,
    response: { 200: ValidTopicSchema, 201: TopicSchema },
  },
})

export const deleteTopic = metadataRoute({
  name: 'deleteTopic',
  method: 'DELETE',
  path: '/topics/:name',
  needs: topicOrClusterPermission('DELETE'),
  mayBePassedOn: true,
  mayBeBatched: true,
  schema: {
    summary: 'Deletes a topic.',
    description: 'Where storage nodes keep groups or transactions, only with `force`.',
    params: TopicParams,
    querystring: DeleteQuery,
    response: { 204: { type: 'null', description: 'deleted' } },
  },
})

export const isrStatusBatch = metadataRoute({
  name: 'isrStatusBatch',
  method: 'POST',
  path: '/isr-status-batch',
  needs: STORAGE_NODES,
  schema: {
    summary: 'A storage node reports replicas that lag or caught up, and the roles it has taken up.',
    description:
      'A breach removes the member. A recovery expands the ISR only when the current leader reports it with its epochs; else it is held (below level 5 of metadata.version: passed to that leader). A batch changes a partition once. BECAME_* compares with the metadata.',
    body: IsrStatusBatchBody,
    querystring: WriteQuery,
    response: { 200: IsrStatusBatchAnswer },
  },
})

export const topicLogs = metadataRoute({
  name: 'topicLogs',
  method: 'GET',
  path: '/topics/:name/logs',
  needs: topicPermission('DESCRIBE'),
  schema: {
    summary: 'How much each partition of a topic holds, as their leaders tell.',
    params: TopicParams,
    response: { 200: TopicLogs },
  },
})

export const listCopies = metadataRoute({
  name: 'listCopies',
  method: 'GET',
  path: '/reassignments/copies',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'New replicas that are being copied, and how far they are.',
    response: { 200: CopyList },
  },
})

export const createPartitions = metadataRoute({
  name: 'createPartitions',
  method: 'POST',
  path: '/topics/:name/partitions',
  needs: topicPermission('ALTER'),
  mayBePassedOn: true,
  mayBeBatched: true,
  schema: {
    summary: 'Adds partitions; numPartitions is the new total. With validateOnly nothing is changed.',
    params: TopicParams,
    body: CreatePartitionsBody,
    querystring: WriteQuery,
    response: { 200: TopicSchema },
  },
})

export const describePartition = metadataRoute({
  name: 'describePartition',
  method: 'GET',
  path: '/topics/:name/partitions/:id',
  needs: topicPermission('DESCRIBE'),
  schema: {
    summary: 'A partition.',
    params: PartitionParams,
    querystring: ReadQuery,
    response: { 200: PartitionSchema, 304: NotModified },
  },
})

export const describeLeader = metadataRoute({
  name: 'describeLeader',
  method: 'GET',
  path: '/topics/:name/partitions/:id/leader',
  needs: topicPermission('DESCRIBE'),
  schema: {
    summary: 'Where the leader of a partition is.',
    params: PartitionParams,
    querystring: ReadQuery,
    response: { 200: LeaderSchema, 304: NotModified },
  },
})

export const describeTopicConfigs = metadataRoute({
  name: 'describeTopicConfigs',
  method: 'GET',
  path: '/topics/:name/configs',
  needs: topicPermission('DESCRIBE_CONFIGS'),
  schema: {
    summary: 'All configs of a topic: the value in force, where it comes from, and what it is for.',
    params: TopicParams,
    response: { 200: TopicConfigs },
  },
})

export const listTopics = metadataRoute({
  name: 'listTopics',
  method: 'GET',
  path: '/topics',
  needs: 'login',
  schema: {
    summary: 'Topics by name, without their partitions.',
    querystring: ListTopicsQuery,
    response: { 200: TopicListSchema, 304: NotModified },
  },
})

export const listThinTopics = metadataRoute({
  name: 'listThinTopics',
  method: 'GET',
  path: '/thin-topics',
  needs: 'login',
  schema: {
    summary: 'The topics that have fewer replicas than a new one would get.',
    response: {
      200: Type.Object({
        replicationFactor: Type.Integer({ description: 'the number of replicas that a new topic gets' }),
        topics: Type.Array(
          Type.Object({
            topicName: Type.String({ description: 'its name' }),
            replicationFactor: Type.Integer({ description: 'the number of replicas that it has' }),
          }),
          { description: 'those that the caller may describe, by name' },
        ),
      }),
    },
  },
})

export const describeTopic = metadataRoute({
  name: 'describeTopic',
  method: 'GET',
  path: '/topics/:name',
  needs: topicPermission('DESCRIBE'),
  schema: {
    summary: 'A topic with its partitions.',
    params: TopicParams,
    querystring: ReadQuery,
    response: { 200: TopicSchema, 304: NotModified },
  },
})

export const updateTopic = metadataRoute({
  name: 'updateTopic',
  method: 'PATCH',
  path: '/topics/:name',
  needs: rights(({ params, body }) => [
    body.replicationFactor === undefined ? onTopic('ALTER_CONFIGS', textIn(params.name)) : onCluster('ALTER'),
    ...permissionsForTopicConfig(body.config),
  ]),
  mayBePassedOn: true,
  mayBeBatched: true,
  schema: {
    summary: 'Sets config keys of a topic (null returns a key to its default), or how many replicas it has.',
    description: 'With validateOnly nothing is changed. It is for configs alone.',
    params: TopicParams,
    body: UpdateTopicBody,
    querystring: WriteQuery,
    response: { 200: UpdatedTopicSchema },
  },
})

export const noteDeletedRecords = metadataRoute({
  name: 'noteDeletedRecords',
  method: 'POST',
  path: '/topics/:name/deleted-records',
  needs: topicOrClusterPermission('DELETE'),
  mayBePassedOn: true,
  schema: {
    summary:
      'A leader tells which records it has deleted on request, so that a restore leaves them out. It deletes nothing.',
    params: TopicParams,
    querystring: WriteQuery,
    body: DeletedRangesBody,
    response: { 204: { type: 'null', description: 'recorded' } },
  },
})
