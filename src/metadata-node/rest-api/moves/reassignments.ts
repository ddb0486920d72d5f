import { DmqError } from 'dmq-wire/base/errors'
import { Answer, TextParts } from '../../../shared/http/answer.ts'
import { errorOf } from '../../../shared/http/problem.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import type { ReassignmentsAnswer, ReassignmentsBody } from '../../../shared/protocol/rest/move-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { type AlterResult, minIsrNotesOf } from '../../controller/moves/replica-moves.ts'
import { awaitFreshness, metadataEndpoint } from '../context.ts'
import { movesText } from '../topics/texts.ts'
import { writeOf } from '../write.ts'

export const handleListReassignments = metadataEndpoint(
  routes.listReassignments,
  async (context, { query }) => {
    await awaitFreshness(context, query)
    return new TextParts(movesText(context.metadata.image))
  },
)

export const handleAlterReassignments = metadataEndpoint(routes.alterReassignments, async (context, call) => {
  const { body } = call
  const notesOf = minIsrNotesOf(
    context.metadata.image,
    body.map(move => ({ ...move, replicas: move.replicas.length })),
  )
  const results = await context.controller.duties.moves.alter(body, writeOf(context, call))
  const notes = notesOf(i => results[i]!.rejection === null)
  return {
    results: body.map((change, i) => resultView(context.metadata.image, change, results[i]!)),
    ...(notes.length === 0 ? {} : { notes }),
  }
})

export const handleCancelReassignment = metadataEndpoint(routes.cancelReassignment, async (context, call) => {
  const change = { ...call.params, replicas: null }
  const [result] = await context.controller.duties.moves.alter([change], writeOf(context, call))
  const { rejection } = result!
  if (rejection !== null) throw new DmqError(rejection.rejected, rejection.message, rejection.details)
  return new Answer(204)
})

type Result = ReassignmentsAnswer['results'][number]

/** Shows the present state of the move. */
function resultView(
  image: Image,
  { topic, partition, replicas }: ReassignmentsBody[number],
  { rejection, unchanged }: AlterResult,
): Result {
  if (rejection !== null) return { topic, partition, error: errorOf(rejection) }
  if (unchanged) return { topic, partition, outcome: 'UNCHANGED' }
  const row = image.topic(topic)?.rows[partition]
  const now = row === undefined ? null : image.partition(row)
  return { topic, partition, outcome: outcomeOf(now, replicas.join()) }
}

function outcomeOf(now: Partition | null, wanted: string): NonNullable<Result['outcome']> {
  const moving = now?.reassignment
  if (moving?.target.join() === wanted) return moving.waiting ? 'WAITING' : 'MOVING'
  return now?.replicas.join() === wanted ? 'DONE' : 'GIVEN_UP'
}
