import { awaitFlow } from 'dmq-wire/rest/client/await-flow'
import type { Pending } from 'dmq-wire/rest/pending-schemas'
import * as routes from '../../../../../shared/protocol/rest/routes.ts'
import { ofGroup, write } from '../../../api/client.ts'

const PATIENCE_MS = 10_000

/** Resolves with a response once its change has reached all queues of its flow. */
export async function onceApplied<Response extends { readonly pending?: Pending | undefined }>(
  queue: string,
  response: Response,
): Promise<Response> {
  await awaitFlow(
    response.pending,
    body => write(routes.awaitFlow, { ...ofGroup(queue), body }),
    PATIENCE_MS,
    performance,
  )
  return response
}
