import { onCluster } from 'dmq-wire/security/acl'
import { RESOURCE } from '../../../shared/protocol/kafka/apis/describe-configs.ts'
import { listConfigResources } from '../../../shared/protocol/kafka/apis/list-config-resources.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'

export const handleListConfigResources = handler(
  listConfigResources,
  onCluster('DESCRIBE_CONFIGS'),
  ({ broker }, { resourceTypes }) => {
    const { image } = broker.clusterView
    const names = new Map<number, readonly string[]>([
      [RESOURCE.topic, image.topicNames],
      [RESOURCE.broker, image.brokers().map(({ brokerId }) => `${brokerId}`)],
      [
        RESOURCE.group,
        (image.cluster.ownConfigs ?? []).flatMap(({ kind, name }) => (kind === 'group' ? name : [])),
      ],
      [RESOURCE.logger, []],
      [RESOURCE.clientMetrics, []],
    ])

    const wanted = [...new Set(resourceTypes.length === 0 ? names.keys() : resourceTypes)]
    if (!wanted.every(type => names.has(type)))
      return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.UNSUPPORTED_VERSION, configResources: [] }
    const configResources = wanted.flatMap(resourceType =>
      names.get(resourceType)!.map(resourceName => ({ resourceType, resourceName })),
    )
    return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.NONE, configResources }
  },
)
