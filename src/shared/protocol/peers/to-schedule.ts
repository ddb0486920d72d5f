// What the messages to the leader of a schedule share.

import { Nullable } from 'dmq-wire/rest/fields'
import Type, { type TProperties, type TSchema } from 'typebox'
import { jsonMessage } from './message.ts'

/** The response is null if the schedule is not led there, is being loaded, or cannot commit. */
export function toSchedule<Request extends TProperties, Response extends TSchema>(
  name: string,
  request: Request,
  response: Response,
) {
  const asked = Type.Object({ topicId: Type.String(), ...request })
  return jsonMessage({
    name,
    version: 0,
    isIdempotent: true,
    request: asked,
    response: Nullable(response),
  })
}

/** The queues in which a caller may remove the descendants of a job. Left out: all. */
export const Reach = Type.Array(Type.String())
