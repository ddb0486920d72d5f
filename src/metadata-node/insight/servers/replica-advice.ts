import { counted } from 'dmq-wire/base/counted'
import type { Image } from '../../../shared/metadata/image.ts'
import { thinTopics, topicDefaults } from '../../../shared/metadata/topic-defaults.ts'

const NAMED_MAX = 5

const known = new WeakMap<Image, { readonly version: number; readonly text: string | null }>()

/** Names the topics that have fewer replicas than the cluster's default. Null: there are none. */
export function replicaAdvice(image: Image): string | null {
  const { version } = image
  if (known.get(image)?.version !== version) known.set(image, { version, text: textOn(image) })
  return known.get(image)!.text
}

function textOn(image: Image): string | null {
  const thin = thinTopics(image)
  if (thin.length === 0) return null
  const names = thin.slice(0, NAMED_MAX).map(({ name }) => name)
  const more = thin.length > names.length ? ` and ${thin.length - names.length} more` : ''
  const { replicationFactor } = topicDefaults(image)
  return `${counted(thin.length, 'topic')} could have more replicas: ${names.join(', ')}${more}. To give each ${replicationFactor}: dmq topic raise-replicas`
}
