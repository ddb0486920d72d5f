import { requestOf } from 'dmq-wire/rest/request'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Write } from '../../controller/proposer.ts'
import { askAll } from '../../node/storage-requests.ts'
import type { Context } from '../context.ts'

/** Resolves when every storage node that answers knows of it: whoever pauses or limits a queue counts on that from the response on. */
export async function changeQueueConfig(
  context: Context,
  name: string,
  config: Readonly<Record<string, string | null>>,
  write: Write,
): Promise<void> {
  const { proposer } = context.controller.duties
  await proposer.submit(write, () => ({ type: 'ChangeOwnConfigCommand', kind: 'group', name, config }))
  const body = { version: context.metadata.image.version }
  await askAll(context, requestOf(routes.openQueue, { params: { groupId: name }, body }))
}
