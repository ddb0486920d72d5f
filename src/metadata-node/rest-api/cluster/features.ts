import { FEATURES, type FeatureLevels } from '../../../shared/metadata/features.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { awaitFreshness, type Context, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import { assertSupported } from './feature-support.ts'

export const handleDescribeFeatures = metadataEndpoint(
  routes.describeFeatures,
  async (context, { query }) => {
    await awaitFreshness(context, query)
    return view(context)
  },
)

export const handleUpdateFeatures = metadataEndpoint(routes.updateFeatures, async (context, call) => {
  const { features: levels, validateOnly } = call.body
  const { proposer } = context.controller.duties
  const intent = { type: 'UpdateFeaturesCommand', levels } as const
  const write = writeOf(context, call)
  if (validateOnly === true || !proposer.isRepeat(write)) {
    proposer.check(intent)
    // Every node supports the levels that are in force already.
    await assertSupported(context, raisedOf(context, levels))
  }
  if (validateOnly !== true) await proposer.submit(write, () => intent)
  return view(context)
})

function raisedOf({ metadata: { image } }: Context, levels: FeatureLevels): FeatureLevels {
  const { features } = image.cluster
  return Object.fromEntries(Object.entries(levels).filter(([name, level]) => level > features[name]!))
}

function view({ metadata: { image } }: Context) {
  return {
    version: image.version,
    features: Object.entries(FEATURES).map(([feature, supported]) => ({
      feature,
      supported,
      finalized: image.cluster.features[feature]!,
    })),
  }
}
