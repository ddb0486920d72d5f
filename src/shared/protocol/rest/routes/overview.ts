import type { LinesResponse } from 'dmq-wire/rest/lines'
import { NameQuery } from 'dmq-wire/rest/named-path'
import {
  clusterPermission,
  groupPermission,
  rights,
  textIn,
  topicPermission,
  WHOLE_METADATA,
} from 'dmq-wire/rest/needs'
import { WriteQuery } from 'dmq-wire/rest/queries'
import { metadataRoute } from 'dmq-wire/rest/route'
import { onCluster, onGroup, onTopic } from 'dmq-wire/security/acl'
import Type from 'typebox'
import {
  GroupFiguresList,
  GroupFiguresQuery,
  TopicFiguresList,
  TopicFiguresQuery,
  TrendsQuery,
  TrendsView,
} from '../figure-schemas.ts'
import { GroupParams } from '../group-schemas.ts'
import {
  ExplainPartitionParams,
  FindingsSchema,
  HistoryQuery,
  HistorySchema,
  PlanBody,
  PlanSchema,
} from '../history-schemas.ts'
import {
  ClusterFindings,
  DiffQuery,
  EVENTS,
  HistoryDiff,
  Overview,
  type Pulse,
  QuorumOverview,
  Steps,
  StepsQuery,
} from '../overview-schemas.ts'
import { BrokerParams, ReadQuery } from '../schemas.ts'
import { Servers } from '../server-schemas.ts'

const PULSES: LinesResponse<Pulse> = {
  description: 'events',
  content: { [EVENTS]: { schema: Type.String() } },
}

export const events = metadataRoute({
  name: 'events',
  method: 'GET',
  path: '/events',
  needs: 'login',
  schema: {
    summary: 'Server-sent events: one each second, and one after each change.',
    description:
      'The id is the version. The data have `version` and `time`, and `overview` for those who may describe the cluster. Each event is whole, so a client that connects again has missed nothing.',
    response: { 200: PULSES },
  },
})

export const explainBroker = metadataRoute({
  name: 'explainBroker',
  method: 'GET',
  path: '/explain/broker/:brokerId',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'What is not as it should be with a broker, since when, and why.',
    params: BrokerParams,
    querystring: ReadQuery,
    response: { 200: FindingsSchema },
  },
})

export const explainPartition = metadataRoute({
  name: 'explainPartition',
  method: 'GET',
  path: '/explain/partition/:topic/:id',
  needs: topicPermission('DESCRIBE'),
  schema: {
    summary: 'What is not as it should be with a partition, since when, and why.',
    params: ExplainPartitionParams,
    querystring: ReadQuery,
    response: { 200: FindingsSchema },
  },
})

export const explainGroup = metadataRoute({
  name: 'explainGroup',
  method: 'GET',
  path: '/explain/group/:groupId',
  needs: groupPermission('DESCRIBE'),
  nameInQuery: 'groupId',
  schema: {
    summary: 'Why a consumer group or a queue stands still or lags.',
    params: GroupParams,
    querystring: NameQuery,
    response: { 200: FindingsSchema },
  },
})

export const topicFigures = metadataRoute({
  name: 'topicFigures',
  method: 'GET',
  path: '/figures/topics',
  needs: 'login',
  schema: {
    summary: 'Topics with their health, size, count and rate, sorted over all pages.',
    querystring: TopicFiguresQuery,
    response: { 200: TopicFiguresList },
  },
})

export const groupFigures = metadataRoute({
  name: 'groupFigures',
  method: 'GET',
  path: '/figures/groups',
  needs: 'login',
  schema: {
    summary: 'Consumer groups with their lag and its trend, sorted over all pages.',
    querystring: GroupFiguresQuery,
    response: { 200: GroupFiguresList },
  },
})

export const showTrends = metadataRoute({
  name: 'showTrends',
  method: 'GET',
  path: '/trends',
  needs: rights(({ query: { topic, queue, group = queue } }) => [
    ...(topic === undefined ? [] : [onTopic('DESCRIBE', textIn(topic))]),
    ...(group === undefined ? [] : [onGroup('DESCRIBE', textIn(group))]),
    ...(topic === undefined && group === undefined ? [onCluster('DESCRIBE')] : []),
  ]),
  schema: {
    summary:
      'The last hour or day of the cluster, a broker, a topic, a group or a queue, as this node has kept it since its start.',
    querystring: TrendsQuery,
    response: { 200: TrendsView },
  },
})

export const listHistory = metadataRoute({
  name: 'listHistory',
  method: 'GET',
  path: '/history',
  needs: 'login',
  schema: {
    summary: 'What changed, at which version, when, and by which request: oldest first.',
    description:
      'Without from and after: the newest entries. Each node answers as far back as it knows; 410 for what is older.',
    querystring: HistoryQuery,
    response: { 200: HistorySchema },
  },
})

export const showOverview = metadataRoute({
  name: 'showOverview',
  method: 'GET',
  path: '/overview',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary:
      'The verdict with its findings, the quorum, and the brokers. Every node answers, also without a controller.',
    response: { 200: Overview },
  },
})

export const explainCluster = metadataRoute({
  name: 'explainCluster',
  method: 'GET',
  path: '/explain',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'Whether everything is served; if not, what, since when, why, and what to do.',
    response: { 200: ClusterFindings },
  },
})

export const listServers = metadataRoute({
  name: 'listServers',
  method: 'GET',
  path: '/servers',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary:
      'Whether the cluster can do without each server now, and which are down or behind. Only the controller answers.',
    querystring: ReadQuery,
    response: { 200: Servers },
  },
})

export const showDiff = metadataRoute({
  name: 'showDiff',
  method: 'GET',
  path: '/history/diff',
  needs: WHOLE_METADATA,
  schema: {
    summary: 'How the metadata of version `to` differs from that of version `from`.',
    querystring: DiffQuery,
    response: { 200: HistoryDiff },
  },
})

export const showSteps = metadataRoute({
  name: 'showSteps',
  method: 'GET',
  path: '/history/steps',
  needs: WHOLE_METADATA,
  schema: {
    summary: 'Since a time: elections as this node saw them, each change, and when each storage node had it.',
    querystring: StepsQuery,
    response: { 200: Steps },
  },
})

export const plan = metadataRoute({
  name: 'plan',
  method: 'POST',
  path: '/plan',
  needs: clusterPermission('DESCRIBE'),
  isIdempotent: true,
  schema: {
    summary:
      'What would happen if a broker, a host or a rack were lost, or an operator did this. Nothing is done.',
    description:
      'What reassign and decommission come to is shown as it is when all the moves that they begin are done. ' +
      'lose-broker, lose-host (any broker of it), drain, decommission and remove-broker take brokerId (remove-broker: force too), lose-rack takes rack, reassign takes ' +
      'reassignments, create-topic takes topic. The controller answers: only it places replicas.',
    body: PlanBody,
    querystring: WriteQuery,
    response: { 200: PlanSchema },
  },
})

export const showQuorum = metadataRoute({
  name: 'showQuorum',
  method: 'GET',
  path: '/quorum',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary:
      'The members of the quorum, as this node sees them. It needs no cluster key, and names no data directories.',
    response: { 200: QuorumOverview },
  },
})
