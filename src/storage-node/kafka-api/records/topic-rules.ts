import type { Image } from '../../../shared/metadata/image.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { limitsOf, type TopicLimits } from './batch-faults.ts'
import { validatesSchemas } from './schema-validation.ts'

/** What a topic asks of the batches that one broker takes. */
export type TopicRules = {
  /** With the defaults of the cluster and of the broker. */
  readonly config: Topic['config']
  readonly limits: TopicLimits
  readonly validatesSchemas: boolean
}

type Parsed = TopicRules & { readonly cluster: Image['cluster']; readonly brokerId: number }

/** By the configs of a topic. A change replaces these, and so does one of the cluster's row. */
const parsed = new WeakMap<Topic['config'], Parsed>()

/** Parses the configs once, and again when they have changed. */
export function rulesOf(image: Image, topic: Topic, brokerId: number): TopicRules {
  const { cluster } = image
  const known = parsed.get(topic.config)
  if (known?.cluster === cluster && known.brokerId === brokerId) return known
  const config = image.configOf(topic, brokerId)
  const rules = {
    cluster,
    brokerId,
    config,
    limits: limitsOf(config),
    validatesSchemas: validatesSchemas(config),
  }
  parsed.set(topic.config, rules)
  return rules
}
