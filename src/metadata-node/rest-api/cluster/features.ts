import { DmqError } from 'dmq-wire/base/errors'
import {
  FEATURES,
  type FeatureLevels,
  QUEUES_SUBSCRIBE,
  supports,
} from '../../../shared/metadata/features.ts'
import { groupsAwaitingMigration } from '../../../shared/metadata/old-queues.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { awaitFreshness, type Context, metadataEndpoint, monitorEndpoint } from '../context.ts'
import { previewOldQueues } from '../queues/old-queues.ts'
import { writeOf } from '../write.ts'
import { assertSupported } from './feature-support.ts'

export const handleDescribeFeatures = metadataEndpoint(
  routes.describeFeatures,
  async (context, { query }) => {
    await awaitFreshness(context, query)
    return view(context)
  },
)

export const handleUpdateFeatures = monitorEndpoint(routes.updateFeatures, async (context, call) => {
  const { features: levels, validateOnly, migratesQueues, shareGroups = [] } = call.body
  const { proposer } = context.controller.duties
  const intent = { type: 'UpdateFeaturesCommand', levels } as const
  const write = writeOf(context, call)
  if (validateOnly === true || !proposer.isRepeat(write)) {
    proposer.check(intent)
    // Every node supports the levels that are in force already.
    await assertSupported(context, raisedOf(context, levels))
  }
  const migrates =
    !supports(context.metadata.image.cluster, QUEUES_SUBSCRIBE) &&
    supports({ features: levels }, QUEUES_SUBSCRIBE)
  const oldQueues = migrates ? await previewOldQueues(context, shareGroups) : []
  if (validateOnly !== true) {
    const { changed = [], kept = [] } = Object.groupBy(oldQueues, one =>
      one.staysShareGroup === null ? 'changed' : 'kept',
    )
    if (changed.length > 0 && migratesQueues !== true)
      throw new DmqError(
        'FEATURE_UPDATE_FAILED',
        `the jobs that are sent to ${changed
          .slice(0, 10)
          .map(one => one.name)
          .join(
            ', ',
          )}${changed.length > 10 ? ' and more' : ''} would no longer be records of their topics. Nothing was changed. See what that means with: dmq features upgrade --dry-run. Then give --yes, or migratesQueues`,
      )
    await proposer.submit(write, () => ({
      ...intent,
      ...(kept.length > 0 && { shareGroups: kept.map(({ name }) => name) }),
    }))
  }
  return { ...view(context), ...(oldQueues.length > 0 && { oldQueues }) }
})

function raisedOf({ metadata: { image } }: Context, levels: FeatureLevels): FeatureLevels {
  const { features } = image.cluster
  return Object.fromEntries(Object.entries(levels).filter(([name, level]) => level > features[name]!))
}

function view({ metadata: { image } }: Context) {
  const migrating = supports(image.cluster, QUEUES_SUBSCRIBE) ? groupsAwaitingMigration(image) : []
  return {
    ...(migrating.length > 0 && { migrating }),
    version: image.version,
    features: Object.entries(FEATURES).map(([feature, supported]) => ({
      feature,
      supported,
      finalized: image.cluster.features[feature]!,
    })),
  }
}
