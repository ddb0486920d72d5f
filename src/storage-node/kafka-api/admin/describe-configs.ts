import { CLUSTER_CONFIG } from '../../../shared/metadata/cluster-config.ts'
import { ownConfigOf } from '../../../shared/metadata/config-owners.ts'
import { purposeOf } from '../../../shared/metadata/config-purposes.ts'
import { QUEUES_SUBSCRIBE, supports } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { GROUP_CONFIG, GROUP_HEARTBEAT } from '../../../shared/metadata/own-config.ts'
import { settledReplicas } from '../../../shared/metadata/reassignment.ts'
import { FROM } from '../../../shared/metadata/share-config.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import {
  CONFIG_TYPE,
  type DescribedConfig,
  describeConfigs,
  RESOURCE,
  SOURCE,
} from '../../../shared/protocol/kafka/apis/describe-configs.ts'
import { BACKUP_FACTS, type BackupFacts } from '../../../shared/protocol/kafka/backup-facts.ts'
import { configOfValues, configsOf, typeOf } from '../../../shared/protocol/kafka/described-configs.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { missingTopicCode } from '../named-topic.ts'
import { refuseRepeats } from '../repeats.ts'
import { brokerConfigs } from './broker-configs.ts'
import { DONE, type Outcome } from './controller-change.ts'
import { moveRateConfigs } from './move-rate.ts'
import { onResource } from './resource-rights.ts'

type Wanted = {
  readonly resourceType: number
  readonly resourceName: string
  readonly configurationKeys: readonly string[] | null
}
type Found = Outcome & { readonly configs: readonly DescribedConfig[] }

export const handleDescribeConfigs = handler(
  describeConfigs,
  { each: 'resources', need: resource => onResource('DESCRIBE_CONFIGS', resource), answeredIn: 'results' },
  (context, { resources, ...wishes }, { version }) => {
    refuseRepeats(resources.map(each => `${each.resourceType} ${each.resourceName}`))

    return {
      throttleTimeMs: 0,
      results: resources.map(wanted => {
        const { errorCode, errorMessage, configs } = found(context, wanted, version)
        const { resourceType, resourceName, configurationKeys } = wanted
        const asked = configs.filter(
          ({ name }) => !configurationKeys?.length || configurationKeys.includes(name),
        )
        return {
          errorCode,
          errorMessage,
          resourceType,
          resourceName,
          configs: asked.map(config => ({
            ...config,
            synonyms: wishes.includeSynonyms ? config.synonyms : [],
            documentation: wishes.includeDocumentation ? purposeOf(config.name) : null,
          })),
        }
      }),
    }
  },
)

function found(
  context: KafkaContext,
  { resourceType, resourceName, configurationKeys }: Wanted,
  version: number,
): Found {
  const { image, brokerId } = context.broker.clusterView
  switch (resourceType) {
    case RESOURCE.topic: {
      const topic = image.topic(resourceName)
      if (topic !== undefined)
        return { ...DONE, configs: configsOf(image, brokerId, topic.config, settledReplicas(image, topic)) }
      return failed(missingTopicCode(resourceName), `there is no topic ${resourceName}`)
    }
    case RESOURCE.broker:
      // Earlier versions have no space for so long a value.
      if (resourceName === '' && version >= 4 && configurationKeys?.join() === BACKUP_FACTS)
        return { ...DONE, configs: [backupFacts(context)] }
      if (resourceName === '') return { ...DONE, configs: configsOfAll(image) }
      if (resourceName === `${brokerId}`) return { ...DONE, configs: brokerConfigs(context) }
      return failed(
        KAFKA_ERRORS.INVALID_REQUEST,
        `this is broker ${brokerId}; broker ${resourceName} knows its own configs`,
      )
    case RESOURCE.group:
      if (isOldBackup(image, resourceName, configurationKeys ?? []))
        return failed(
          KAFKA_ERRORS.UNSUPPORTED_VERSION,
          `a copy of the queue ${resourceName} needs dmq 0.9 or later`,
        )
      if (resourceName !== '') return { ...DONE, configs: groupConfigs(context, resourceName) }
      return failed(KAFKA_ERRORS.INVALID_REQUEST, 'a group has a name')
    case RESOURCE.logger:
    case RESOURCE.clientMetrics:
      return { ...DONE, configs: [] }
    default:
      return failed(
        KAFKA_ERRORS.INVALID_REQUEST,
        `resources of type ${resourceType} have no configs; topics (2), brokers (4) and groups (32) have`,
      )
  }
}

/** Kafka's brokers have a default for each of the others, with `group.` before its name. */
const WITHOUT_DEFAULT_AT_BROKERS = /^(dmq\.|errors\.|share\.(auto\.offset\.reset|isolation\.level|renew\.))/

function groupConfigs({ broker, groups }: KafkaContext, groupId: string): DescribedConfig[] {
  const own = ownConfigOf(broker.clusterView.image.cluster, { kind: 'group', name: groupId }) ?? {}
  const { config: ofAll = {} } = broker.clusterView.image.cluster
  return Object.entries(GROUP_CONFIG).map(([name, rule]) => {
    const usual = {
      name: WITHOUT_DEFAULT_AT_BROKERS.test(name) ? name : `group.${name}`,
      value: name === GROUP_HEARTBEAT ? `${groups.heartbeatMs}` : rule.default,
      source: SOURCE.default,
    }
    return configOfValues(name, typeOf(rule), [
      ...(name in own ? [{ name, value: own[name]!, source: SOURCE.group }] : []),
      ...(usual.name in ofAll ? [{ ...usual, value: ofAll[usual.name]!, source: SOURCE.cluster }] : []),
      usual,
    ])
  })
}

/** `dmq copy` asks for the configs that its release knows. Without those of its subscription, a restored queue would run its events again. */
function isOldBackup(image: Image, name: string, keys: readonly string[]): boolean {
  const isOfCopy = keys.includes('dmq.share.tracked') && keys.includes('share.auto.offset.reset')
  return (
    isOfCopy &&
    !keys.includes(FROM) &&
    supports(image.cluster, QUEUES_SUBSCRIBE) &&
    hasSubscription(image, name)
  )
}

function backupFacts({ broker, security: { mode } }: KafkaContext): DescribedConfig {
  const { cluster } = broker.clusterView.image
  const isMadeAgain = (name: string): boolean =>
    Object.keys(ownConfigOf(cluster, { kind: 'group', name }) ?? {}).length > 0
  const facts: BackupFacts = {
    isSecured: mode.login === 'required' && mode.rights === 'enforced',
    deletions: (cluster.deletions ?? []).filter(one => !('queue' in one && isMadeAgain(one.queue))),
  }
  const value = { name: BACKUP_FACTS, value: JSON.stringify(facts), source: SOURCE.cluster }
  return configOfValues(BACKUP_FACTS, CONFIG_TYPE.string, [value])
}

function failed(errorCode: number, errorMessage: string): Found {
  return { errorCode, errorMessage, configs: [] }
}

/** Returns the configs that are set for all brokers. */
function configsOfAll(image: Image): DescribedConfig[] {
  const { config = {} } = image.cluster
  const others = Object.entries(config).map(([name, value]) =>
    configOfValues(name, typeOf(CLUSTER_CONFIG[name]!), [{ name, value, source: SOURCE.cluster }]),
  )
  return [...moveRateConfigs(image, SOURCE.cluster), ...others]
}
