import { isGroupTiming } from '../../../shared/metadata/group-timing.ts'
import { checkOwnConfig } from '../../../shared/metadata/own-config.ts'
import { SHARE_CONFIG } from '../../../shared/metadata/share-config.ts'
import { apiVersions } from '../../../shared/protocol/kafka/apis/api-versions.ts'
import { describeConfigs, RESOURCE, SOURCE } from '../../../shared/protocol/kafka/apis/describe-configs.ts'
import { describeShareGroupOffsets } from '../../../shared/protocol/kafka/apis/share-groups.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { CopiedShare } from '../../../shared/protocol/rest/copy-schemas.ts'
import type { SourceShares } from '../ends.ts'
import { Later } from '../patience.ts'
import type { KafkaClient } from './client.ts'

/** Reads a share group at its coordinator. Null: the user may not see it, or this release of Kafka does not tell its offsets. */
export async function readShares(
  client: KafkaClient,
  broker: number,
  groupId: string,
): Promise<SourceShares | null> {
  const { apiKeys } = await client.ask(broker, apiVersions, 2, {})
  const served = apiKeys.find(({ apiKey }) => apiKey === describeShareGroupOffsets.key)
  if (served === undefined) return null
  const version = Math.min(served.maxVersion, describeShareGroupOffsets.versions.max)
  const request = { groups: [{ groupId, topics: null }], wantsJobs: true }
  const { errorCode, topics, hasWorkers } = (
    await client.ask(broker, describeShareGroupOffsets, version, request)
  ).groups[0]!
  if (errorCode === KAFKA_ERRORS.GROUP_AUTHORIZATION_FAILED || errorCode === KAFKA_ERRORS.GROUP_ID_NOT_FOUND)
    return null
  const codes = [errorCode, ...topics.flatMap(({ partitions }) => partitions.map(one => one.errorCode))]
  for (const code of codes) assertAnswered(groupId, code)

  const partitions = topics.flatMap(({ topicName: topic, partitions }) =>
    partitions
      .filter(({ startOffset }) => startOffset >= 0)
      .map(({ partitionIndex: partition, startOffset, lag, unfinished }) =>
        unfinished
          ? {
              topic,
              partition,
              next: unfinished.next,
              jobs: unfinished.jobs as CopiedShare['jobs'],
              ...(unfinished.removed.length > 0 && { removed: [...unfinished.removed] }),
              ...(unfinished.heldUntil > 0 && { heldUntil: unfinished.heldUntil }),
            }
          : { topic, partition, next: startOffset, jobs: [], lag },
      ),
  )
  return {
    topics: topics.map(({ topicName }) => topicName),
    partitions,
    ...(hasWorkers && { hasWorkers }),
    ...(await configOf(client, broker, groupId)),
  }
}

function assertAnswered(groupId: string, errorCode: number): void {
  if (errorCode !== KAFKA_ERRORS.NONE)
    throw new Later(`group ${groupId}: the source says ${errorNameOf(errorCode)}`)
}

/** Also those that the source's brokers give to all groups: the target may have other defaults. */
async function configOf(
  client: KafkaClient,
  broker: number,
  groupId: string,
): Promise<Pick<SourceShares, 'config' | 'notes'>> {
  const resources = [
    { resourceType: RESOURCE.group, resourceName: groupId, configurationKeys: Object.keys(SHARE_CONFIG) },
  ]
  const { errorCode, configs } = (await client.ask(broker, describeConfigs, 2, { resources })).results[0]!
  if (errorCode === KAFKA_ERRORS.GROUP_AUTHORIZATION_FAILED)
    return {
      config: null,
      notes: ["its configs are left out: the source's user lacks the right DESCRIBE_CONFIGS on it"],
    }
  assertAnswered(groupId, errorCode)

  const set = configs.flatMap(({ name, value, configSource }) =>
    value === null || configSource === SOURCE.default ? [] : [[name, value] as const],
  )
  // Only the target knows its bounds for sessions and heartbeats.
  const lacking = set.filter(
    ([name, value]) => !isGroupTiming(name) && 'fault' in checkOwnConfig('group', name, value),
  )
  return {
    config: Object.fromEntries(set.filter(one => !lacking.includes(one))),
    notes: lacking.map(([name, value]) => `${name}=${value} is left out: DMQ does not take it`),
  }
}
