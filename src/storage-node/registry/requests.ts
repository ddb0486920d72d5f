import { DmqError, type ErrorCode } from '../../shared/base/errors.ts'
import { SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import type { Broker } from '../broker/broker.ts'

/** A request between the registries of two storage nodes. Its question and its answer are JSON. */
export type PeerRequest<Question, Answer> = { readonly name: string; readonly types?: [Question, Answer] }

type Reply<Answer> =
  | { readonly answer: Answer }
  | { readonly error: Pick<DmqError, 'message' | 'details'> & { readonly code: ErrorCode } }

/** `answer` may throw a `DmqError`, which {@link ask} throws again. */
export function serve<Question, Answer>(
  { peers }: Broker,
  { name }: PeerRequest<Question, Answer>,
  answer: (question: Question) => Promise<Answer>,
): void {
  peers.serve(name, async body => {
    const reply: Reply<Answer> = await answer(JSON.parse(body.toString())).then(
      answer => ({ answer }),
      error => {
        if (!(error instanceof DmqError)) throw error
        return { error: { code: error.code, message: error.message, details: error.details } }
      },
    )
    return [Buffer.from(JSON.stringify(reply))]
  })
}

/** Undefined: there is no answer, and the request may have arrived. */
export async function ask<Question, Answer>(
  { peers }: Broker,
  brokerId: number,
  { name }: PeerRequest<Question, Answer>,
  question: Question,
): Promise<Answer | undefined> {
  const bytes = await peers.ask(brokerId, name, Buffer.from(JSON.stringify(question)))
  if (bytes === null) return undefined
  const reply: Reply<Answer> = JSON.parse(bytes.toString())
  if ('error' in reply) throw new DmqError(reply.error.code, reply.error.message, reply.error.details)
  return reply.answer
}

/** Null: the topic has no leader, or is not there. */
export function leaderOf({ place: { image } }: Broker): number | null {
  const row = image.topic(SCHEMAS_TOPIC)?.rows[0]
  return row === undefined ? null : image.partition(row).leader
}

/** Nothing was changed, and the same request may succeed later. */
export function unavailable(why: string): DmqError {
  return new DmqError('REGISTRY_UNAVAILABLE', `the schema registry cannot answer now: ${why}`)
}

export function isUnavailable(error: unknown): error is DmqError {
  return error instanceof DmqError && error.code === 'REGISTRY_UNAVAILABLE'
}
