import { Answer } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleDeleteTopic = metadataEndpoint(routes.deleteTopic, async (context, call) => {
  const { params, query } = call
  await context.controller.duties.topics.delete(params.name, query.force === true, writeOf(context, call))
  return new Answer(204)
})
