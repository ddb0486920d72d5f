import { ALL_NODES, clusterPermission, rights, textIn } from 'dmq-wire/rest/needs'
import { WriteQuery } from 'dmq-wire/rest/queries'
import { metadataRoute } from 'dmq-wire/rest/route'
import { onCluster, onGroup } from 'dmq-wire/security/acl'
import { ChangesAnswer, ChangesBody } from '../change-schemas.ts'
import { ChangeConfigsBody, ConfigsSchema } from '../config-schemas.ts'
import { FeaturesSchema, UpdateFeaturesBody } from '../feature-schemas.ts'
import { MetadataProcesses } from '../node-schemas.ts'
import { ClusterSchema, ClusterSummarySchema, ControllerSchema, ReadQuery } from '../schemas.ts'
import { onTopicIn } from '../topic-config-needs.ts'

export const describeCluster = metadataRoute({
  name: 'describeCluster',
  method: 'GET',
  path: '/cluster',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'Everything: brokers, and topics with their partitions.',
    querystring: ReadQuery,
    response: { 200: ClusterSchema },
  },
})

export const summarizeCluster = metadataRoute({
  name: 'summarizeCluster',
  method: 'GET',
  path: '/cluster/summary',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'The same in a few numbers: as large with a million partitions as with one.',
    querystring: ReadQuery,
    response: { 200: ClusterSummarySchema },
  },
})

export const listConfigs = metadataRoute({
  name: 'listConfigs',
  method: 'GET',
  path: '/configs',
  needs: clusterPermission('DESCRIBE_CONFIGS'),
  schema: {
    summary: "Configs that are set for all brokers, by Kafka's names.",
    querystring: ReadQuery,
    response: { 200: ConfigsSchema },
  },
})

export const changeConfigs = metadataRoute({
  name: 'changeConfigs',
  method: 'PATCH',
  path: '/configs',
  needs: rights(({ body }) => [
    body.group === undefined ? onCluster('ALTER_CONFIGS') : onGroup('ALTER_CONFIGS', textIn(body.group)),
    ...onTopicIn(body.config, 'errors.deadletterqueue.topic.name', 'WRITE'),
  ]),
  mayBePassedOn: true,
  mayBeBatched: true,
  schema: {
    summary:
      'Sets configs of all brokers, of one, or of a group, while they run: all of them or none. With validateOnly nothing is changed.',
    body: ChangeConfigsBody,
    querystring: WriteQuery,
    response: { 200: ConfigsSchema },
  },
})

export const describeController = metadataRoute({
  name: 'describeController',
  method: 'GET',
  path: '/controller',
  needs: 'login',
  mayBePassedOn: true,
  schema: {
    summary: 'Who is the controller; and what the node asked is.',
    response: { 200: ControllerSchema },
  },
})

export const listMetadataProcesses = metadataRoute({
  name: 'listMetadataProcesses',
  method: 'GET',
  path: '/processes',
  needs: ALL_NODES,
  schema: {
    summary: 'The processes that the node asked takes for the metadata nodes. Storage nodes obey no others.',
    response: { 200: MetadataProcesses },
  },
})

export const describeFeatures = metadataRoute({
  name: 'describeFeatures',
  method: 'GET',
  path: '/features',
  needs: 'login',
  schema: {
    summary: 'Features: which levels the node asked supports, and which is in force.',
    querystring: ReadQuery,
    response: { 200: FeaturesSchema },
  },
})

export const updateFeatures = metadataRoute({
  name: 'updateFeatures',
  method: 'POST',
  path: '/features',
  needs: clusterPermission('ALTER'),
  mayBePassedOn: true,
  schema: {
    summary:
      'Raises the levels of features, all or none: every node is asked first whether it supports them.',
    description: 'A level never goes down. With validateOnly nothing is changed.',
    body: UpdateFeaturesBody,
    querystring: WriteQuery,
    response: { 200: FeaturesSchema },
  },
})

export const makeChanges = metadataRoute({
  name: 'makeChanges',
  method: 'POST',
  path: '/changes',
  // Each change is judged by itself.
  needs: 'login',
  mayBePassedOn: true,
  schema: {
    summary:
      'Makes changes of topics, configs and quotas side by side, so that they share their syncs. Each succeeds or fails by itself.',
    body: ChangesBody,
    querystring: WriteQuery,
    response: { 200: ChangesAnswer },
  },
})
