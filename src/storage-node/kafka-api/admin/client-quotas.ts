import { requestOf } from 'dmq-wire/rest/request'
import { onCluster } from 'dmq-wire/security/acl'
import {
  QUOTA_LIMITS,
  type Quota,
  type QuotaEntity,
  type QuotaLimit,
} from '../../../shared/metadata/quotas.ts'
import {
  alterClientQuotas,
  describeClientQuotas,
  type EntityPart,
  MATCH,
  type QuotaFilter,
} from '../../../shared/protocol/kafka/apis/client-quotas.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { change, DONE, isRepeated, type Outcome, REPEATED, refusal } from './controller-change.ts'

/** Kafka's entity types, each with the field of a quota that holds it. Kafka answers in this order, and clients count on it. */
const FIELDS: ReadonlyMap<string, keyof QuotaEntity> = new Map([
  ['client-id', 'clientId'],
  ['user', 'user'],
])

/** The place of each limit in Kafka's responses. Clients count on this order too. */
const LIMIT_RANKS: Readonly<Record<QuotaLimit, number>> = {
  consumer_byte_rate: 0,
  request_percentage: 1,
  producer_byte_rate: 2,
}

export const handleDescribeClientQuotas = handler(
  describeClientQuotas,
  onCluster('DESCRIBE_CONFIGS'),
  ({ broker }, { components, strict }) => {
    const fault = filterFault(components)
    if (fault !== null) return { throttleTimeMs: 0, ...fault, entries: null }

    const quotas = broker.clusterView.image.cluster.quotas ?? []
    const found = quotas.filter(
      quota =>
        components.every(component => matches(quota, component)) &&
        (!strict || partsOf(quota).length === components.length),
    )

    // Kafka's order of quotas follows the hashes of their names. Clients expect a user's own quota before those of its client ids.
    const entries = found
      .map(quota => ({ entity: partsOf(quota), values: valuesOf(quota) }))
      .sort((a, b) => a.entity.length - b.entity.length)
    return { throttleTimeMs: 0, ...DONE, entries }
  },
)

function valuesOf({ limits }: Quota): { key: QuotaLimit; value: number }[] {
  return QUOTA_LIMITS.filter(key => limits[key] !== undefined)
    .sort((a, b) => LIMIT_RANKS[a] - LIMIT_RANKS[b])
    .map(key => ({ key, value: limits[key]! }))
}

function filterFault(components: readonly QuotaFilter[]): Outcome | null {
  if (components.some(isRepeated(components, ({ entityType }) => entityType))) return REPEATED
  for (const { entityType, matchType, match } of components) {
    if (!FIELDS.has(entityType) && entityType !== 'ip')
      return refusal(
        'UNSUPPORTED_VERSION',
        `${JSON.stringify(entityType)} has no quotas; user and client-id have`,
      )
    if (!Object.values<number>(MATCH).includes(matchType) || (matchType === MATCH.exact) === (match === null))
      return refusal(
        'INVALID_REQUEST',
        `match type ${matchType} came with the name ${JSON.stringify(match)}; 0 takes a name, and 1 and 2 take none`,
      )
  }
  return null
}

function matches(quota: Quota, { entityType, matchType, match }: QuotaFilter): boolean {
  const field = FIELDS.get(entityType)
  const name = field === undefined ? undefined : quota[field]
  if (name === undefined) return false
  if (matchType === MATCH.any) return true
  return name === (matchType === MATCH.default ? null : match)
}

function partsOf(quota: QuotaEntity): EntityPart[] {
  return [...FIELDS].flatMap(([entityType, field]) => {
    const entityName = quota[field]
    return entityName === undefined ? [] : [{ entityType, entityName }]
  })
}

export const handleAlterClientQuotas = handler(
  alterClientQuotas,
  onCluster('ALTER_CONFIGS'),
  async (context, { entries, validateOnly }) => ({
    throttleTimeMs: 0,
    entries: await Promise.all(
      entries.map(async entry => ({
        ...(await altered(context, entry, validateOnly)),
        entity: inOrder(entry.entity),
      })),
    ),
  }),
)

function inOrder(entity: readonly EntityPart[]): EntityPart[] {
  const types = [...FIELDS.keys()]
  return entity.toSorted((a, b) => types.indexOf(a.entityType) - types.indexOf(b.entityType))
}

type Alteration = {
  readonly entity: readonly EntityPart[]
  readonly ops: readonly { readonly key: string; readonly value: number; readonly remove: boolean }[]
}

async function altered(
  context: KafkaContext,
  { entity, ops }: Alteration,
  validateOnly: boolean,
): Promise<Outcome> {
  const fault = faultOf(entity, ops)
  if (fault !== null) return { errorCode: KAFKA_ERRORS.INVALID_REQUEST, errorMessage: fault }
  if (validateOnly || ops.length === 0) return DONE
  const named = entity.map(({ entityType, entityName }) => [FIELDS.get(entityType)!, entityName])
  const limits = ops.map(({ key, value, remove }) => [key, remove ? null : value])
  const body = { ...Object.fromEntries(named), limits: Object.fromEntries(limits) }
  return change(context, requestOf(routes.changeQuota, { body }))
}

function faultOf(entity: Alteration['entity'], ops: Alteration['ops']): string | null {
  const types = entity.map(({ entityType }) => entityType)
  const unknown = types.find(type => !FIELDS.has(type))
  if (unknown !== undefined) return `a quota is for a user or a client-id, not for ${JSON.stringify(unknown)}`
  if (types.length === 0 || new Set(types).size < types.length)
    return 'a quota needs a user, a client-id, or one of each'

  if (ops.some(isRepeated(ops, ({ key }) => key))) return REPEATED.errorMessage

  const [wrong] = ops.filter(
    ({ key, value, remove }) =>
      !(QUOTA_LIMITS as readonly string[]).includes(key) ||
      !(remove || (value > 0 && Number.isFinite(value))),
  )
  if (wrong === undefined) return null
  return `${wrong.key}=${wrong.value} is not possible: ${QUOTA_LIMITS.join(', ')} can be set, to more than 0`
}
