import { requestOf } from 'dmq-wire/rest/request'
import type { Image } from '../../../shared/metadata/image.ts'
import { OPERATION } from '../../../shared/protocol/kafka/apis/alter-configs.ts'
import {
  CONFIG_TYPE,
  type DescribedConfig,
  describedConfig,
  SOURCE,
} from '../../../shared/protocol/kafka/apis/describe-configs.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { KafkaContext } from '../handler.ts'
import { change, DONE, type Outcome } from './controller-change.ts'

/**
 * Configs with which Kafka's tools limit how fast replicas are moved, on each broker that takes part. Here one limit holds for all storage nodes, and
 * each of these configs is that limit.
 */
const RATES = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate']

/** A change of one config. `configOperation` is left out where all configs are replaced. */
export type ConfigChange = {
  readonly name: string
  readonly configOperation?: number
  readonly value: string | null
}

export function isMoveRate({ name }: { readonly name: string }): boolean {
  return RATES.includes(name)
}

/** The limit as configs of a broker, or of all brokers; none where there is no limit. */
export function moveRateConfigs(
  { cluster: { moveBytesPerSecond } }: Image,
  source: number = SOURCE.changed,
): DescribedConfig[] {
  if (moveBytesPerSecond === undefined) return []
  const value = `${moveBytesPerSecond}`
  return RATES.map(name => ({
    ...describedConfig.initial,
    name,
    value,
    configSource: source,
    configType: CONFIG_TYPE.long,
    synonyms: [{ name, value, source }],
  }))
}

/** Changes the limit. If several limits are named, the lowest one holds. */
export async function changeMoveRate(
  context: KafkaContext,
  changes: readonly ConfigChange[],
): Promise<Outcome> {
  const rates = changes.filter(({ configOperation = OPERATION.set }) => configOperation === OPERATION.set)
  const wrong = rates.find(({ value }) => !/^[1-9]\d{0,14}$/.test(value ?? ''))
  if (wrong !== undefined) {
    const errorMessage = `${wrong.name}=${wrong.value} is not possible: bytes per second are expected, 1 at least`
    return { errorCode: KAFKA_ERRORS.INVALID_CONFIG, errorMessage }
  }
  const isLimited = context.broker.clusterView.image.cluster.moveBytesPerSecond !== undefined
  // Tools remove the limit from each broker, whether there is one or not.
  if (changes.length === 0 || (rates.length === 0 && !isLimited)) return DONE
  const moveBytesPerSecond = rates.length === 0 ? null : Math.min(...rates.map(({ value }) => Number(value)))
  return change(context, requestOf(routes.setThrottle, { body: { moveBytesPerSecond } }))
}
