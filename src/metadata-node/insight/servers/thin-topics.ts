import { counted } from '../../../shared/base/counted.ts'
import { countHosts } from '../../../shared/base/hosts.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { INTERNAL_TOPICS } from '../../../shared/metadata/internal-topics.ts'
import { isRegistryTopic } from '../../../shared/metadata/schemas-topic.ts'

/** With three replicas one may be down, and what is acknowledged is still on two disks. */
const REPLICAS = 3
const NAMED_MAX = 5

const known = new WeakMap<Image, { readonly version: number; readonly text: string | null }>()

/** Names the topics that have fewer replicas than the cluster has room for. Null: there are none. Internal topics grow by themselves. */
export function thinTopics(image: Image): string | null {
  const { version } = image
  if (known.get(image)?.version !== version) known.set(image, { version, text: textOn(image) })
  return known.get(image)!.text
}

function textOn(image: Image): string | null {
  const possible = Math.min(
    REPLICAS,
    countHosts(image.brokers().filter(({ drain }) => drain?.mode !== 'DECOMMISSION')),
  )
  const names: string[] = []
  let count = 0
  for (const name of image.topicNames) {
    const topic = image.topic(name)!
    if (topic.replicationFactor >= possible || INTERNAL_TOPICS.has(topic.name) || isRegistryTopic(topic))
      continue
    if (count++ < NAMED_MAX) names.push(topic.name)
  }
  if (count === 0) return null
  const more = count > names.length ? ` and ${count - names.length} more` : ''
  return `${counted(count, 'topic')} could have more replicas: ${names.join(', ')}${more}. To do: dmq topic alter ${names[0]} --replication-factor ${possible}`
}
