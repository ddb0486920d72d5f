import { Answer } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleUnregisterBroker = metadataEndpoint(routes.unregisterBroker, async (context, call) => {
  const { brokers } = context.controller.duties
  await brokers.unregister(call.params.brokerId, call.query.force === true, writeOf(context, call))
  return new Answer(204)
})
