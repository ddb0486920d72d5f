import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleAllocateProducerIds = metadataEndpoint(routes.allocateProducerIds, (context, call) => {
  const { brokerId, brokerEpoch } = call.body
  return context.controller.duties.producerIds.allocate(brokerId, brokerEpoch, writeOf(context, call))
})
