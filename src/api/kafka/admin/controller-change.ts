import { ERRORS, type ErrorCode } from '../../../base/errors.ts'
import { sleep } from '../../../io/clock.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import type { Changed, ChangeRequest } from '../../../storage-node/controller-requests.ts'
import type { KafkaContext } from '../handler.ts'

const KNOWN_MS = 5_000
/** Time to wait for the next controller. It is there after a moment, and few clients ask again by themselves. */
const CONTROLLER_MS = 5_000
const PAUSE_MS = 50

/** `errorCode` is one of Kafka's, 0 where all is well. */
export type Outcome = { readonly errorCode: number; readonly errorMessage: string | null }

export const DONE: Outcome = { errorCode: KAFKA_ERRORS.NONE, errorMessage: null }

/** Part of a path that a URL leaves out. No topic has such a name. */
const DOTS = /\/\.\.?(\/|$)/
const NO_SUCH_TOPIC: Outcome = {
  errorCode: KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION,
  errorMessage: 'there is no such topic',
}

/** Asks the controller for a change, and waits until this node knows it: clients look here next. */
export async function change(context: KafkaContext, request: ChangeRequest): Promise<Outcome> {
  return (await changeAnswered(context, request)).outcome
}

/** Does the same, and returns the body of the controller's answer as well; null: it has refused. */
export async function changeAnswered<Body>(
  { controller, broker }: KafkaContext,
  request: ChangeRequest,
): Promise<{ readonly outcome: Outcome; readonly body: Body | null }> {
  if (DOTS.test(request.path)) return { outcome: NO_SUCH_TOPIC, body: null }
  const { clock } = broker
  const end = clock.monotonic() + CONTROLLER_MS
  let { failure, version, body } = await controller.change(request)
  while (hasNoController(failure) && clock.monotonic() < end) {
    await sleep(clock, PAUSE_MS)
    ;({ failure, version, body } = await controller.change(request))
  }
  if (failure !== null) return { outcome: outcomeOf(failure), body: null }
  await broker.waitForMetadata(image => image.version >= version, KNOWN_MS)
  return { outcome: DONE, body: body as Body }
}

/** Waits until this node knows all that the controller knows now: a client may have made a change at another node, and goes on here. */
export function catchUp(context: KafkaContext): Promise<Outcome> {
  return change(context, { method: 'GET', path: '/controller' })
}

/** Translates an error of the metadata nodes for Kafka's clients. */
export function outcomeOf({ code, message }: { readonly code: string; readonly message: string }): Outcome {
  const errorCode = ERRORS[code as ErrorCode]?.kafka ?? KAFKA_ERRORS.UNKNOWN_SERVER_ERROR
  return { errorCode, errorMessage: message }
}

/** Returns whether no controller took the request: then nothing was done. */
function hasNoController(failure: Changed['failure']): boolean {
  return failure !== null && ['NO_CONTROLLER', 'NOT_CONTROLLER'].includes(failure.code)
}

/** Returns a test for rows that name the same thing as another row. None of these is done. */
export function isRepeated<T>(rows: readonly T[], nameOf: (row: T) => string): (row: T) => boolean {
  const counts = Map.groupBy(rows, nameOf)
  return row => counts.get(nameOf(row))!.length > 1
}

export const REPEATED: Outcome = {
  errorCode: KAFKA_ERRORS.INVALID_REQUEST,
  errorMessage: 'it is named more than once in this request',
}
