import { FEATURES, TRANSACTIONS_HAVE_EPOCHS } from '../../../metadata/features.ts'
import type { Image } from '../../../metadata/image.ts'
import { updateFeatures } from '../../../protocol/kafka/apis/update-features.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'
import { change, isRepeated, type Outcome, REPEATED } from './controller-change.ts'

/** Keeps our features apart from Kafka's, which have the same names and other levels. */
const PREFIX = 'dmq.'

/** Features of Kafka that clients look for. Each is in force from a level of `metadata.version` on, and is not raised by itself. */
const KAFKA_FEATURES = [{ name: 'transaction.version', level: 2, from: TRANSACTIONS_HAVE_EPOCHS }]

/** Levels of features, as ApiVersions tells them. */
export function featuresOf({ cluster, version }: Image) {
  const ours = Object.entries(FEATURES).map(([name, range]) => ({ name: `${PREFIX}${name}`, ...range }))
  const inForce = KAFKA_FEATURES.filter(({ from }) => cluster.features['metadata.version']! >= from)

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
  async (context, { featureUpdates, validateOnly }) => {
    const outcome =
      faultOf(featureUpdates) ??
      (await change(context, {
        method: 'POST',
        path: '/features',
        body: { features: levelsOf(featureUpdates), validateOnly },
      }))

    return {
      throttleTimeMs: 0,
      ...outcome,
      results: featureUpdates.map(({ feature }) => ({ feature, ...outcome })),
    }
  },
)

type Update = { readonly feature: string; readonly maxVersionLevel: number }

function faultOf(updates: readonly Update[]): Outcome | null {
  if (updates.some(isRepeated(updates, ({ feature }) => feature))) return REPEATED
  const foreign = updates.find(({ feature }) => !feature.startsWith(PREFIX))
  if (foreign === undefined) return null
  const known = Object.keys(FEATURES).map(name => `${PREFIX}${name}`)
  return {
    errorCode: KAFKA_ERRORS.INVALID_REQUEST,
    errorMessage: `feature ${foreign.feature} is not known here; known: ${known.join(', ')}`,
  }
}

function levelsOf(updates: readonly Update[]): Record<string, number> {
  return Object.fromEntries(
    updates.map(({ feature, maxVersionLevel }) => [feature.slice(PREFIX.length), maxVersionLevel]),
  )
}
