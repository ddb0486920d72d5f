import * as routes from '../../../shared/protocol/rest/routes.ts'
import { visibleBroker } from '../../../shared/rest/rights/visible.ts'
import { brokerViews, knownBroker } from '../../insight/overview/broker-view.ts'
import { awaitFreshness, metadataEndpoint } from '../context.ts'

const LIMIT = 1_000

export const handleListBrokers = metadataEndpoint(routes.listBrokers, async (context, { query, caller }) => {
  await awaitFreshness(context, query)
  const after = query.after ?? -1
  const views = brokerViews(context).filter(({ brokerId }) => brokerId > after)
  const page = views.slice(0, query.limit ?? LIMIT)
  const next = page.length < views.length ? { next: page.at(-1)!.brokerId } : {}
  const access = context.security.accessOf(caller)
  const brokers = page.map(broker => visibleBroker(access, broker))
  return { version: context.metadata.image.version, brokers, ...next }
})

export const handleDescribeBroker = metadataEndpoint(
  routes.describeBroker,
  async (context, { params, query }) => {
    await awaitFreshness(context, query)
    return knownBroker(context, params.brokerId)
  },
)
