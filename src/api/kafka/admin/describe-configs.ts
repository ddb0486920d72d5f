import { brokerNameOf, CLUSTER_CONFIG } from '../../../metadata/cluster-config.ts'
import type { Image } from '../../../metadata/image.ts'
import { topicConfigAt } from '../../../metadata/topic-config.ts'
import {
  type DescribedConfig,
  describeConfigs,
  describedConfig,
  RESOURCE,
  SOURCE,
} from '../../../protocol/kafka/apis/describe-configs.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { refuseRepeats } from '../repeats.ts'
import { brokerConfigs, typeOf, valuesAtBrokers } from './broker-configs.ts'
import { purposeOf } from './config-purposes.ts'
import { DONE, type Outcome } from './controller-change.ts'
import { moveRateConfigs } from './move-rate.ts'

type Wanted = {
  readonly resourceType: number
  readonly resourceName: string
  readonly configurationKeys: readonly string[] | null
}
type Found = Outcome & { readonly configs: readonly DescribedConfig[] }

export const handleDescribeConfigs = handler(describeConfigs, (context, { resources, ...wishes }) => {
  refuseRepeats(resources.map(each => `${each.resourceType} ${each.resourceName}`))

  return {
    throttleTimeMs: 0,
    results: resources.map(wanted => {
      const { errorCode, errorMessage, configs } = found(context, wanted)
      const { resourceType, resourceName, configurationKeys } = wanted
      const asked = configs.filter(({ name }) => configurationKeys?.includes(name) ?? true)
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
})

function found(context: KafkaContext, { resourceType, resourceName }: Wanted): Found {
  const { image, brokerId } = context.broker.place
  if (resourceType === RESOURCE.topic) {
    const topic = image.topic(resourceName)
    if (topic !== undefined) return { ...DONE, configs: configsOf(image, topic.config) }
    return failed(KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION, `there is no topic ${resourceName}`)
  }

  if (resourceType !== RESOURCE.broker)
    return failed(KAFKA_ERRORS.INVALID_REQUEST, `resources of type ${resourceType} have no configs here`)
  if (resourceName === '') return { ...DONE, configs: configsOfAll(image) }
  if (resourceName !== String(brokerId))
    return failed(
      KAFKA_ERRORS.INVALID_REQUEST,
      `this is broker ${brokerId}; broker ${resourceName} knows its own configs`,
    )
  return { ...DONE, configs: brokerConfigs(context) }
}

function failed(errorCode: number, errorMessage: string): Found {
  return { errorCode, errorMessage, configs: [] }
}

/** Returns the configs that are set for all brokers. */
function configsOfAll(image: Image): DescribedConfig[] {
  const { config = {} } = image.cluster
  const others = Object.entries(config).map(([name, value]) => ({
    ...describedConfig.initial,
    name,
    value,
    configSource: SOURCE.cluster,
    configType: typeOf(CLUSTER_CONFIG[name]!),
    synonyms: [{ name, value, source: SOURCE.cluster }],
  }))
  return [...moveRateConfigs(image, SOURCE.cluster), ...others]
}

/** Returns every config that a topic can have, also those that are not set. */
export function configsOf({ cluster }: Image, config: Readonly<Record<string, string>>): DescribedConfig[] {
  // Kafka describes its internal configs only where they are set.
  const shown = topicConfigAt(cluster.features['metadata.version']!).filter(
    ([name]) => !name.startsWith('internal.') || name in config,
  )
  return shown.map(([name, rule]) => {
    const own = config[name]
    // The first value is in force. Without it, the next one would be.
    const values = [
      ...(own === undefined ? [] : [{ name, value: own, source: SOURCE.topic }]),
      ...valuesAtBrokers(cluster.config, brokerNameOf(name), rule),
    ]

    const { value, source } = values[0]!
    return {
      ...describedConfig.initial,
      name,
      value,
      configSource: source,
      configType: typeOf(rule),
      synonyms: values,
    }
  })
}
