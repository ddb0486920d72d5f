import type { Caller } from 'dmq-wire/security/caller'
import { encodePieces } from '../../../shared/base/piece-stream.ts'
import { ByteParts } from '../../../shared/http/answer.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { SNAPSHOT_TYPE } from '../../../shared/protocol/rest/sync-schemas.ts'
import { awaitFreshness, type Context, metadataEndpoint } from '../context.ts'
import { originOf } from '../origin.ts'

export const handleSyncSnapshot = metadataEndpoint(
  routes.syncSnapshot,
  async (context, { query, caller }) => {
    await awaitFreshness(context, query)
    return new ByteParts(SNAPSHOT_TYPE, () => pieces(context, caller), 'snapshots')
  },
)

/** The image is captured when the first bytes are wanted, and released when the reader is done or gone. */
async function* pieces(context: Context, caller: Caller): AsyncGenerator<Buffer> {
  const { metadata, clock } = context
  const { version, stateHash } = metadata.image
  const { clusterId, recoveryEpoch } = originOf(context)
  const image = metadata.captureImage(caller.mechanism !== 'node')
  for (const bytes of encodePieces({ clusterId, recoveryEpoch, version, stateHash }, image)) {
    yield bytes
    await new Promise<void>(resolve => clock.afterPending(resolve))
  }
}
