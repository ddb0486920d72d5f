import { awaitFlow } from 'dmq-wire/rest/client/await-flow'
import type { AwaitedFlow } from 'dmq-wire/rest/pending-schemas'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Session } from '../session.ts'

/** Resolves with a response once its change has reached all queues of its flow. */
export async function onceApplied<Response extends { readonly pending?: AwaitedFlow['pending'] }>(
  { client, timeoutMs }: Session,
  groupId: string,
  { pending, ...response }: Response,
): Promise<Omit<Response, 'pending'>> {
  await awaitFlow(
    pending,
    body => client.call(routes.awaitFlow, { params: { groupId }, body }),
    timeoutMs,
    performance,
  )
  return response
}
