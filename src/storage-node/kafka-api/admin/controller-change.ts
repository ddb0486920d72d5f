import { ERRORS, type ErrorCode } from 'dmq-wire/base/errors'
import { requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf } from 'dmq-wire/rest/route'
import { sleep } from '../../../shared/io/clock.ts'
import type { ApiError } from '../../../shared/protocol/kafka/apis/api.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Changed, ChangeRequest, PassedOnRoute } from '../../node/client-changes.ts'
import type { KafkaContext } from '../handler.ts'

/** A request gets this long even if it allows less, or says nothing. The next controller is there after a moment, and few clients ask again by themselves. */
const ALLOWED_MS = { min: 5_000, usual: 20_000, max: 600_000 }
const PAUSE_MS = 50

export type Outcome = ApiError

export const DONE: Outcome = { errorCode: KAFKA_ERRORS.NONE, errorMessage: null }

const NO_SUCH_TOPIC: Outcome = {
  errorCode: KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION,
  errorMessage: 'there is no such topic',
}

/** Asks the controller for a change, and waits until this node knows it: clients look here next. `allowedMs`: the timeout of the client's request. */
export async function change(
  context: KafkaContext,
  request: ChangeRequest,
  allowedMs?: number,
): Promise<Outcome> {
  return (await changeAnswered(context, request, allowedMs)).outcome
}

/** Does the same, and returns the body of the controller's answer as well; null: it has refused. */
export async function changeAnswered<R extends PassedOnRoute>(
  { controller, broker }: KafkaContext,
  request: ChangeRequest<R>,
  allowedMs = ALLOWED_MS.usual,
): Promise<{ readonly outcome: Outcome; readonly body: AnswerOf<R> | null }> {
  // A URL leaves out these segments. No topic has such a name.
  if (request.path.split('/').some(segment => segment === '.' || segment === '..'))
    return { outcome: NO_SUCH_TOPIC, body: null }
  const { clock } = broker
  const end = clock.monotonic() + Math.min(Math.max(allowedMs, ALLOWED_MS.min), ALLOWED_MS.max)
  const leftMs = (): number => Math.max(end - clock.monotonic(), ALLOWED_MS.min)
  const ask = () => controller.change(request, leftMs())
  let { failure, version, body } = await ask()
  while (hasNoController(failure) && clock.monotonic() < end) {
    await sleep(clock, PAUSE_MS)
    ;({ failure, version, body } = await ask())
  }
  if (failure !== null) return { outcome: outcomeOf(failure), body: null }
  await broker.waitForMetadata(image => image.version >= version, leftMs())
  return { outcome: DONE, body: body ?? null }
}

/** Waits until this node knows all that the controller knows now: a client may have made a change at another node, and goes on here. */
export function catchUp(context: KafkaContext): Promise<Outcome> {
  return change(context, requestOf(routes.describeController))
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

export function refusal(error: keyof typeof KAFKA_ERRORS, errorMessage: string): Outcome {
  return { errorCode: KAFKA_ERRORS[error], errorMessage }
}

/** Refuses lists of replicas that no broker could have. The controller judges the others. */
export function replicasFault(lists: readonly (readonly number[])[]): Outcome | null {
  const wrong = lists.find(list => list.length === 0 || list.some(brokerId => brokerId < 0))
  if (wrong === undefined && lists.length > 0) return null
  return refusal(
    'INVALID_REPLICA_ASSIGNMENT',
    `the replicas are [${wrong?.slice(0, 30) ?? ''}]; expected the id of at least one broker`,
  )
}
