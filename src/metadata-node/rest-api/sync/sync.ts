import { DmqError } from 'dmq-wire/base/errors'
import { requestOf, targetOf } from 'dmq-wire/rest/request'
import type { Caller } from 'dmq-wire/security/caller'
import type { AcceptedCommand } from '../../../shared/metadata/change-ring.ts'
import { forOutsiders } from '../../../shared/metadata/command.ts'
import { renderImage } from '../../../shared/protocol/rest/metadata-json.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { SyncQuery } from '../../../shared/protocol/rest/sync-schemas.ts'
import { changedPartitionCount, delta } from '../../controller/sync/delta.ts'
import type { BareCommand } from '../../controller/sync/storage-update.ts'
import { bare, firstBytes } from '../../controller/sync/storage-update.ts'
import { awaitFreshness, type Context, metadataEndpoint, notModified } from '../context.ts'
import { originOf } from '../origin.ts'

/** Larger images do not go into one body: the answer is the link to the stream. */
const JSON_PARTITIONS_MAX = 10_000
/** Limit for the bytes of commands in one answer; a client that wants more asks again. */
const COMMANDS_BYTES_MAX = 4 * 1024 * 1024
const LONG_POLLS_MAX = 1_000
const SNAPSHOT_PATH = targetOf(requestOf(routes.syncSnapshot))

export const handleSync = metadataEndpoint(routes.sync, async (context, call) => {
  const { query } = call
  await awaitFreshness(context, query)
  const since = query.since ?? query.sinceVersion
  if (since !== undefined) return changesSince(context, since, query, call.caller)
  const known = notModified(context, call)
  if (known !== null) return known
  const { image } = context.metadata
  if (image.partitionCount > JSON_PARTITIONS_MAX) return { ...now(context), snapshot: SNAPSHOT_PATH }
  return { ...originOf(context), ...renderImage(image) }
})

export const handleSyncIncremental = metadataEndpoint(
  routes.syncIncremental,
  async (context, { query, caller }) => {
    await awaitFreshness(context, query)
    const since = query.sinceVersion ?? query.since
    if (since === undefined)
      throw new DmqError('INVALID_REQUEST', 'querystring: field "sinceVersion" is missing')
    return changesSince(context, since, query, caller)
  },
)

function now(context: Context) {
  const { version, stateHash } = context.metadata.image
  return { ...originOf(context), version, stateHash }
}

async function changesSince(context: Context, since: number, query: SyncQuery, caller: Caller) {
  const shown = (command: AcceptedCommand): BareCommand =>
    caller.mechanism === 'node'
      ? bare(command)
      : bare({ ...command, commandData: forOutsiders(command.commandType, command.commandData) })
  const { waitMs = 0, recoveryEpoch } = query
  const elsewhere = recoveryEpoch !== undefined && recoveryEpoch !== originOf(context).recoveryEpoch
  if (waitMs > 0 && !elsewhere) await nextVersion(context, since, waitMs)

  const { image, ring } = context.metadata
  const commands = elsewhere ? null : since > image.version ? [] : ring.since(since)
  const at = { ...now(context), fromVersion: since }
  if (commands === null) return { ...at, snapshot: SNAPSHOT_PATH }

  if (query.form !== 'commands') {
    return changedPartitionCount(image, commands) > JSON_PARTITIONS_MAX
      ? { ...at, snapshot: SNAPSHOT_PATH }
      : { ...at, changes: delta(image, commands), commands: commands.map(shown) }
  }

  const part = firstBytes(commands, COMMANDS_BYTES_MAX)
  if (part.length === commands.length) return { ...at, commands: part.map(shown) }
  // An answer that ends before the newest version has no hash to compare with.
  const { stateHash: _, ...upTo } = { ...at, version: part.at(-1)!.version }
  return { ...upTo, commands: part.map(shown), more: true }
}

async function nextVersion({ metadata }: Context, since: number, waitMs: number): Promise<void> {
  if (metadata.waiting >= LONG_POLLS_MAX && metadata.image.version <= since)
    throw new DmqError(
      'OVERLOADED',
      `${LONG_POLLS_MAX} requests wait for a new version already; ask without waitMs`,
    )
  await metadata.reached(since + 1, waitMs)
}
