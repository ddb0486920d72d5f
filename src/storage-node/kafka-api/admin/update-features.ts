import { requestOf } from 'dmq-wire/rest/request'
import { onCluster } from 'dmq-wire/security/acl'
import {
  FEATURES,
  RECORDS_ARE_HELD,
  supports,
  TOPICS_ARE_QUEUES,
  TRANSACTIONS_HAVE_EPOCHS,
} from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { updateFeatures } from '../../../shared/protocol/kafka/apis/update-features.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { handler } from '../handler.ts'
import { change, DONE, isRepeated, type Outcome, REPEATED, refusal } from './controller-change.ts'

/** Keeps our features apart from Kafka's, which have the same names and other levels. */
const PREFIX = 'dmq.'

/** Features of Kafka that clients look for. Each is in force from a level of `metadata.version` on, and is not raised by itself. */
const KAFKA_FEATURES = [
  { name: 'transaction.version', level: 2, from: TRANSACTIONS_HAVE_EPOCHS },
  { name: 'group.version', level: 1, from: RECORDS_ARE_HELD },
  { name: 'share.version', level: 2, from: TOPICS_ARE_QUEUES },
]

/** Levels of features, as ApiVersions tells them. */
export function featuresOf({ cluster, version }: Image) {
  const ours = Object.entries(FEATURES).map(([name, range]) => ({ name: `${PREFIX}${name}`, ...range }))
  const inForce = KAFKA_FEATURES.filter(({ from }) => supports(cluster, from))

  return {
    supportedFeatures: [
      ...ours.map(({ name, min, max }) => ({ name, minVersion: min, maxVersion: max })),
      ...KAFKA_FEATURES.map(({ name, level }) => ({ name, minVersion: level, maxVersion: level })),
    ],
    finalizedFeaturesEpoch: version,
    finalizedFeatures: [
      ...Object.keys(FEATURES).map(name => finalized(`${PREFIX}${name}`, cluster.features[name]!)),
      ...inForce.map(({ name, level }) => finalized(name, level)),
    ],
  }
}

function finalized(name: string, level: number) {
  return { name, maxVersionLevel: level, minVersionLevel: level }
}

/** Raises levels as `dmq features upgrade` does: all of them, or none. */
export const handleUpdateFeatures = handler(
  updateFeatures,
  onCluster('ALTER'),
  async (context, { featureUpdates, validateOnly, timeoutMs }) => {
    const ours = featureUpdates.filter(({ feature }) => feature.startsWith(PREFIX))
    const request = requestOf(routes.updateFeatures, { body: { features: levelsOf(ours), validateOnly } })
    const outcome =
      faultOf(context.broker.clusterView.image, featureUpdates) ??
      (ours.length === 0 ? DONE : await change(context, request, timeoutMs))
    return {
      throttleTimeMs: 0,
      ...outcome,
      results: featureUpdates.map(({ feature }) => ({ feature, ...outcome })),
    }
  },
)

type Update = { readonly feature: string; readonly maxVersionLevel: number }

/** Features of Kafka can only be set to the level that they have. */
function faultOf(image: Image, updates: readonly Update[]): Outcome | null {
  if (updates.some(isRepeated(updates, ({ feature }) => feature))) return REPEATED
  const { finalizedFeatures: inForce } = featuresOf(image)
  const wrong = updates.find(
    ({ feature, maxVersionLevel }) =>
      !feature.startsWith(PREFIX) &&
      !inForce.some(one => one.name === feature && one.maxVersionLevel === maxVersionLevel),
  )
  if (wrong === undefined) return null
  const known = Object.keys(FEATURES).map(name => `${PREFIX}${name}`)
  return refusal(
    'INVALID_UPDATE_VERSION',
    `feature ${wrong.feature} cannot be set to ${wrong.maxVersionLevel}; what can be raised is ${known.join(', ')}`,
  )
}

function levelsOf(updates: readonly Update[]): Record<string, number> {
  return Object.fromEntries(
    updates.map(({ feature, maxVersionLevel }) => [feature.slice(PREFIX.length), maxVersionLevel]),
  )
}
