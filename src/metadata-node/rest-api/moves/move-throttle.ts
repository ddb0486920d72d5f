import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleDescribeThrottle = metadataEndpoint(
  routes.describeThrottle,
  context => context.controller.duties.throttle.state,
)

export const handleSetThrottle = metadataEndpoint(routes.setThrottle, async (context, call) => {
  const { throttle } = context.controller.duties
  await throttle.set(call.body, writeOf(context, call))
  return throttle.state
})
