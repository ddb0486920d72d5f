import { purposeOf } from '../../../shared/metadata/config-purposes.ts'
import { settledReplicas } from '../../../shared/metadata/reassignment.ts'
import { configsOf } from '../../../shared/protocol/kafka/described-configs.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { unknownTopic } from './texts.ts'

export const handleDescribeTopicConfigs = metadataEndpoint(
  routes.describeTopicConfigs,
  ({ metadata: { image } }, { params }) => {
    const topic = image.topic(params.name)
    if (topic === undefined) throw unknownTopic(params.name)
    const configs = configsOf(image, -1, topic.config, settledReplicas(image, topic)).map(
      ({ name, value, synonyms }) => ({
        name,
        value: value ?? '',
        source:
          name in topic.config
            ? ('topic' as const)
            : synonyms.length > 1
              ? ('cluster' as const)
              : ('default' as const),
        otherwise: synonyms[name in topic.config ? 1 : 0]?.value ?? '',
        purpose: purposeOf(name),
      }),
    )
    return { configs: configs.sort((a, b) => (a.name < b.name ? -1 : 1)) }
  },
)
