import { requestOf } from 'dmq-wire/rest/request'
import { CLUSTER_CONFIG } from '../../../shared/metadata/cluster-config.ts'
import type { ConfigRule } from '../../../shared/metadata/config-rule.ts'
import { newTopicConfig } from '../../../shared/metadata/min-isr.ts'
import { TOPIC_CONFIG } from '../../../shared/metadata/topic-config.ts'
import {
  alterConfigs,
  incrementalAlterConfigs,
  OPERATION,
} from '../../../shared/protocol/kafka/apis/alter-configs.ts'
import { RESOURCE } from '../../../shared/protocol/kafka/apis/describe-configs.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { handler, type KafkaContext } from '../handler.ts'
import type { ConfigTarget } from './config-targets.ts'
import { targetOf } from './config-targets.ts'
import { catchUp, change, isRepeated, type Outcome, REPEATED, refusal } from './controller-change.ts'
import { type ConfigChange, changeMoveRate, isMoveRate } from './move-rate.ts'
import { onResource } from './resource-rights.ts'

type Config = Readonly<Record<string, string>>
type Change = Readonly<Record<string, string | null>>
type Named = {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly ConfigChange[]
}

/** Configs that the request does not name go back to what a new topic gets. */
export const handleAlterConfigs = handler(
  alterConfigs,
  { each: 'resources', need: resource => onResource('ALTER_CONFIGS', resource), answeredIn: 'responses' },
  async (context, { resources, validateOnly }) => ({
    throttleTimeMs: 0,
    responses: await altered(
      context,
      resources,
      validateOnly,
      ({ configs }, { config, replicationFactor }) => {
        const usual = newTopicConfig(replicationFactor, context.broker.clusterView.image.cluster)
        const gone = Object.keys(config).map(name => [name, usual[name] ?? null])
        return Object.fromEntries([...gone, ...configs.map(({ name, value }) => [name, value])])
      },
    ),
  }),
)

export const handleIncrementalAlterConfigs = handler(
  incrementalAlterConfigs,
  { each: 'resources', need: resource => onResource('ALTER_CONFIGS', resource), answeredIn: 'responses' },
  async (context, { resources, validateOnly }) => ({
    throttleTimeMs: 0,
    responses: await altered(context, resources, validateOnly, ({ configs }, { config, inForce }) => {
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
  return [TOPIC_CONFIG, CLUSTER_CONFIG].find(rules => Object.hasOwn(rules, name))?.[name]
}

function isForLists(operation: number | undefined): boolean {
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

/** Returns the new configs of a resource. */
type ChangeOf<R> = (resource: R, before: ConfigTarget['before']) => Change

async function altered<R extends Named>(
  context: KafkaContext,
  resources: readonly R[],
  validateOnly: boolean,
  changeOf: ChangeOf<R>,
) {
  const isTwice = isRepeated(resources, ({ resourceType, resourceName }) => `${resourceType} ${resourceName}`)
  const known = await catchUp(context)

  const outcomeOf = async (resource: R): Promise<Outcome> => {
    if (known.errorCode !== KAFKA_ERRORS.NONE) return known
    if (isTwice(resource)) return REPEATED
    const fault = changesFault(resource.configs, validateOnly)
    if (fault !== null) return refusal('INVALID_REQUEST', fault)

    const single = resource.configs.find(
      ({ name, configOperation }) => isForLists(configOperation) && !isList(name),
    )
    if (single !== undefined)
      return refusal(
        'INVALID_CONFIG',
        `${single.name} is not a list: nothing can be added to it, or taken away; set it`,
      )
    const target = targetOf(context, resource)
    if ('errorCode' in target) return target
    // The limit for moves can be named at each broker. It is no config here.
    const rates = resource.resourceType === RESOURCE.broker ? resource.configs.filter(isMoveRate) : []
    const others = resource.configs.filter(config => !rates.includes(config))
    const config =
      rates.length > 0 && others.length === 0 ? {} : changeOf({ ...resource, configs: others }, target.before)
    return target.fault(config) ?? alter(context, target, { config, rates, validateOnly })
  }

  return Promise.all(
    resources.map(async resource => {
      const { resourceType, resourceName } = resource
      return { resourceType, resourceName, ...(await outcomeOf(resource)) }
    }),
  )
}

type Wanted = {
  readonly config: Change
  readonly rates: readonly ConfigChange[]
  readonly validateOnly: boolean
}

async function alter(
  context: KafkaContext,
  { owner }: ConfigTarget,
  { config, rates, validateOnly }: Wanted,
): Promise<Outcome> {
  const limited = await changeMoveRate(context, rates)
  if (limited.errorCode !== KAFKA_ERRORS.NONE || Object.keys(config).length === 0) return limited
  return change(
    context,
    'topic' in owner
      ? requestOf(routes.updateTopic, { params: { name: owner.topic }, body: { config, validateOnly } })
      : requestOf(routes.changeConfigs, { body: { config, ...owner, validateOnly } }),
  )
}

/** Says what is wrong with a list of changes; null: nothing. */
function changesFault(configs: readonly ConfigChange[], validateOnly: boolean): string | null {
  const repeated = configs.find(isRepeated(configs, ({ name }) => name))
  if (repeated !== undefined) return `${repeated.name} is named more than once`
  const odd = configs.find(
    ({ configOperation = OPERATION.set }) => !Object.values<number>(OPERATION).includes(configOperation),
  )
  if (odd !== undefined) return `${odd.name} has the operation ${odd.configOperation}; expected 0 to 3`

  const empty = configs.find(each => each.value === null && each.configOperation !== OPERATION.delete)
  if (empty !== undefined) return `${empty.name} has no value`
  const isLimit = validateOnly && configs.some(isMoveRate)
  return isLimit ? 'the limit for moves cannot be validated without being changed' : null
}
