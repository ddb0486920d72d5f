import { checkClusterConfig } from '../../../shared/metadata/cluster-config.ts'
import { ownConfigOf } from '../../../shared/metadata/config-owners.ts'
import type { Checked } from '../../../shared/metadata/config-rule.ts'
import { MIN_INSYNC } from '../../../shared/metadata/min-isr.ts'
import { checkOwnConfig } from '../../../shared/metadata/own-config.ts'
import { checkTopicConfig } from '../../../shared/metadata/topic-config.ts'
import { RESOURCE } from '../../../shared/protocol/kafka/apis/describe-configs.ts'
import type { KafkaContext } from '../handler.ts'
import { missingTopicCode } from '../named-topic.ts'
import { type Outcome, refusal } from './controller-change.ts'

type Config = Readonly<Record<string, string>>

/** Something whose configs a client changes: a topic, a group, one broker, or all brokers together. */
export type ConfigTarget = {
  /** How the controller's routes name it. No field: all brokers. */
  readonly owner: { readonly topic: string } | { readonly broker?: number; readonly group?: string }
  /** `config`: what is set. `inForce`: also what others have set for it. */
  readonly before: { readonly config: Config; readonly inForce: Config; readonly replicationFactor: number }
  /** Judges values as Kafka does. The controller would also take what people type, such as units. */
  readonly fault: (change: Readonly<Record<string, string | null>>) => Outcome | null
}

export function targetOf(
  { broker }: KafkaContext,
  { resourceType, resourceName: name }: { readonly resourceType: number; readonly resourceName: string },
): ConfigTarget | Outcome {
  const { image } = broker.clusterView
  const ownOf = (kind: 'broker' | 'group') => configured(ownConfigOf(image.cluster, { kind, name }))
  if (resourceType === RESOURCE.broker) {
    if (name === '')
      return {
        owner: {},
        before: configured(image.cluster.config),
        fault: faultBy(checkClusterConfig),
      }
    if (!/^\d{1,10}$/.test(name) || image.broker(Number(name)) === undefined)
      return refusal('INVALID_REQUEST', `there is no broker ${name}`)
    const fault = faultBy(
      (key, value) => checkOwnConfig('broker', key, value),
      key => (key === MIN_INSYNC ? 'INVALID_CONFIG' : 'INVALID_REQUEST'),
    )
    return { owner: { broker: Number(name) }, before: ownOf('broker'), fault }
  }

  if (resourceType !== RESOURCE.topic && resourceType !== RESOURCE.group)
    return refusal(
      'INVALID_REQUEST',
      `resources of type ${resourceType} have no configs; topics (2), brokers (4) and groups (32) have`,
    )
  if (name === '') return refusal('INVALID_REQUEST', 'only brokers have configs without a name')
  if (resourceType === RESOURCE.group)
    return {
      owner: { group: name },
      before: ownOf('group'),
      fault: faultBy((key, value) => checkOwnConfig('group', key, value, undefined, image.cluster.config)),
    }

  const topic = image.topic(name)
  if (topic === undefined) {
    const missing = { errorCode: missingTopicCode(name), errorMessage: `there is no topic ${name}` }
    // Kafka judges the values first.
    return {
      owner: { topic: name },
      before: configured(),
      fault: change => faultBy(checkTopicConfig)(change) ?? missing,
    }
  }
  const before = {
    config: topic.config,
    inForce: image.configOf(topic),
    replicationFactor: topic.replicationFactor,
  }
  return { owner: { topic: name }, before, fault: faultBy(checkTopicConfig) }
}

function configured(config: Config = {}): ConfigTarget['before'] {
  return { config, inForce: config, replicationFactor: 0 }
}

function faultBy(
  check: (name: string, value: string) => Checked | { readonly value: null },
  errorFor: (name: string) => Parameters<typeof refusal>[0] = () => 'INVALID_CONFIG',
): ConfigTarget['fault'] {
  return change => {
    for (const [name, value] of Object.entries(change)) {
      const checked = value === null ? null : check(name, value)
      if (checked !== null && 'fault' in checked) return refusal(errorFor(name), checked.fault)
    }
    return null
  }
}
