import { Answer } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import { unknownTopic } from './texts.ts'

export const handleDeleteTopic = metadataEndpoint(routes.deleteTopic, async (context, call) => {
  const { params, query } = call
  await context.controller.duties.topics.delete(params.name, query.force === true, writeOf(context, call))
  return new Answer(204)
})

export const handleNoteDeletedRecords = metadataEndpoint(routes.noteDeletedRecords, async (context, call) => {
  const { topicId, ranges } = call.body
  // The permission is on the name.
  if (context.metadata.image.topic(call.params.name)?.id !== topicId) throw unknownTopic(call.params.name)
  await context.controller.duties.proposer.submit(writeOf(context, call), () => ({
    type: 'NoteDeletionCommand',
    topicId,
    ranges,
  }))
  return new Answer(204)
})
