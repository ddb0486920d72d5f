import { awaitFlow } from '../../../../../shared/protocol/rest/client/await-flow.ts'
import type { Pending } from '../../../../../shared/protocol/rest/pending-schemas.ts'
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
