import { CLUSTER_CONFIG } from '../../../metadata/cluster-config.ts'
import type { ConfigRule } from '../../../metadata/config-rule.ts'
import { TOPICS_TAKE_KAFKAS_VALUES } from '../../../metadata/features.ts'
import type { Topic } from '../../../metadata/topic.ts'
import { newTopicConfig, TOPIC_CONFIG } from '../../../metadata/topic-config.ts'
import {
  alterConfigs,
  incrementalAlterConfigs,
  OPERATION,
} from '../../../protocol/kafka/apis/alter-configs.ts'
import { RESOURCE } from '../../../protocol/kafka/apis/describe-configs.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { catchUp, change, DONE, isRepeated, type Outcome, REPEATED } from './controller-change.ts'
import { type ConfigChange, changeMoveRate, isMoveRate, namesMovedReplicas } from './move-rate.ts'

type Config = Readonly<Record<string, string>>
type Change = Readonly<Record<string, string | null>>
type Named = {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly ConfigChange[]
}

/** Configs that the request does not name go back to what a new topic gets. */
export const handleAlterConfigs = handler(alterConfigs, async (context, { resources, validateOnly }) => ({
  throttleTimeMs: 0,
  responses: await altered(context, resources, validateOnly, ({ configs }, { config, replicationFactor }) => {
    const usual = newTopicConfig(replicationFactor)
    const gone = Object.keys(config).map(name => [name, usual[name] ?? null])
    return Object.fromEntries([...gone, ...configs.map(({ name, value }) => [name, value])])
  }),
}))

export const handleIncrementalAlterConfigs = handler(
  incrementalAlterConfigs,
  async (context, { resources, validateOnly }) => ({
    throttleTimeMs: 0,
    responses: await altered(context, resources, validateOnly, ({ configs: named }, { config, inForce }) => {
      // Kafka's tool for moves sets these at any level. They have no effect, so older levels may leave them out.
      const takesAll =
        context.broker.place.image.cluster.features['metadata.version']! >= TOPICS_TAKE_KAFKAS_VALUES
      const configs = named.filter(each => takesAll || !namesMovedReplicas(each))
      const single = configs.find(({ name, configOperation }) => !isList(name) && isForLists(configOperation))
      if (single !== undefined)
        return `${single.name} is no list: nothing can be added to it, or taken away; set it`

      // Tools delete every config that they may have set: deleting one that is not set is no error.
      const wanted = configs.filter(each => each.configOperation !== OPERATION.delete || each.name in config)
      return Object.fromEntries(
        wanted.map(({ name, configOperation, value }) => [
          name,
          changed(inForce, name, configOperation, value),
        ]),
      )
    }),
  }),
)

function isList(name: string): boolean {
  const rule = ruleOf(name)
  return rule !== undefined && 'list' in rule
}

function ruleOf(name: string): ConfigRule | undefined {
  return TOPIC_CONFIG[name] ?? CLUSTER_CONFIG[name]
}

function isForLists(operation: number): boolean {
  return operation === OPERATION.append || operation === OPERATION.subtract
}

function changed(inForce: Config, name: string, operation: number, value: string | null): string | null {
  if (operation === OPERATION.delete) return null
  if (operation === OPERATION.set) return value
  const known = (inForce[name] ?? ruleOf(name)!.default).split(',').filter(each => each !== '')
  const named = (value ?? '')
    .split(',')
    .map(each => each.trim())
    .filter(each => each !== '')
  const all =
    operation === OPERATION.append ? [...known, ...named] : known.filter(each => !named.includes(each))
  return [...new Set(all)].join(',')
}

/** Owner of configs: a topic, or all brokers together. `inForce`: also what others have set for it. */
type Configured = Pick<Topic, 'config' | 'replicationFactor'> & { readonly inForce: Topic['config'] }
/** Returns the new configs of a resource, or a text that says why it cannot have them. */
type ChangeOf<R> = (resource: R, before: Configured) => Change | string

async function altered<R extends Named>(
  context: KafkaContext,
  resources: readonly R[],
  validateOnly: boolean,
  changeOf: ChangeOf<R>,
) {
  const isTwice = isRepeated(resources, ({ resourceType, resourceName }) => `${resourceType} ${resourceName}`)
  const known = await catchUp(context)

  const outcomeOf = async (resource: R): Promise<Outcome> => {
    const { image } = context.broker.place
    const topic = image.topic(resource.resourceName)
    if (known.errorCode !== KAFKA_ERRORS.NONE) return known
    if (isTwice(resource)) return REPEATED
    const fault = faultOf(resource, topic !== undefined, validateOnly)
    if (fault !== null) return fault

    if (topic === undefined || resource.resourceType !== RESOURCE.topic)
      return alterBrokers(context, resource, validateOnly, changeOf)
    const config = changeOf(resource, { ...topic, inForce: image.configOf(topic) })
    return alter(context, `/topics/${encodeURIComponent(topic.name)}`, { config, validateOnly })
  }

  return Promise.all(
    resources.map(async resource => {
      const { resourceType, resourceName } = resource
      return { resourceType, resourceName, ...(await outcomeOf(resource)) }
    }),
  )
}

/** Changes the limit for moves, which is no config here, and then the others. */
async function alterBrokers<R extends Named>(
  context: KafkaContext,
  resource: R,
  validateOnly: boolean,
  changeOf: ChangeOf<R>,
): Promise<Outcome> {
  const rates = resource.configs.filter(isMoveRate)
  const others = resource.configs.filter(config => !isMoveRate(config))
  const limited = await changeMoveRate(context, rates)
  const isDone = resource.resourceName !== '' || (others.length === 0 && rates.length > 0)
  if (limited.errorCode !== KAFKA_ERRORS.NONE || isDone) return limited
  const { config = {} } = context.broker.place.image.cluster
  const before = { config, inForce: config, replicationFactor: 0 }
  return alter(context, '/configs', {
    config: changeOf({ ...resource, configs: others }, before),
    validateOnly,
  })
}

async function alter(
  context: KafkaContext,
  path: string,
  { config, validateOnly }: { readonly config: Change | string; readonly validateOnly: boolean },
): Promise<Outcome> {
  if (typeof config === 'string') return { errorCode: KAFKA_ERRORS.INVALID_CONFIG, errorMessage: config }
  if (Object.keys(config).length === 0) return DONE
  // A controller of an older release refuses fields that it does not know.
  const dryRun = validateOnly ? { validateOnly } : {}
  return change(context, { method: 'PATCH', path, body: { config, ...dryRun } })
}

/** Says what is wrong with a list of changes; null: nothing. */
function changesFault(configs: readonly ConfigChange[], validateOnly: boolean): string | null {
  const repeated = configs.find(isRepeated(configs, ({ name }) => name))
  if (repeated !== undefined) return `${repeated.name} is named more than once`
  const empty = configs.find(each => each.value === null && each.configOperation !== OPERATION.delete)
  if (empty !== undefined) return `${empty.name} has no value`
  const isLimit = validateOnly && configs.some(isMoveRate)
  return isLimit ? 'the limit for moves cannot be validated without being changed' : null
}

function faultOf(
  { resourceType, resourceName, configs }: Named,
  isTopic: boolean,
  validateOnly: boolean,
): Outcome | null {
  const refused = (errorMessage: string): Outcome => ({
    errorCode: KAFKA_ERRORS.INVALID_REQUEST,
    errorMessage,
  })

  if (resourceType !== RESOURCE.topic && resourceType !== RESOURCE.broker)
    return refused('configs of topics can be changed, and those of all brokers')
  // The limit for moves can be named at each broker. Any other config can only be deleted there: none is set.
  const isSet = configs.some(config => !isMoveRate(config) && config.configOperation !== OPERATION.delete)
  if (resourceType === RESOURCE.broker && resourceName !== '' && isSet)
    return refused(
      `broker ${resourceName} has no configs of its own: change them for all brokers (--entity-default)`,
    )

  const fault = changesFault(configs, validateOnly)
  if (fault !== null) return refused(fault)
  if (resourceType === RESOURCE.broker) return null
  const errorCode = KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION
  return isTopic ? null : { errorCode, errorMessage: `there is no topic ${resourceName}` }
}
