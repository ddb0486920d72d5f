import type { AcceptedCommand } from '../../../shared/metadata/change-ring.ts'
import { hasVerifiers } from '../../../shared/metadata/command.ts'
import { renderImage } from '../../../shared/protocol/rest/metadata-json.ts'
import type { StorageUpdate } from '../../../shared/protocol/rest/storage-update.ts'
import type { MetadataState } from '../../node/metadata-state.ts'
import { changedPartitionCount, delta } from './delta.ts'
import type { Subscriber } from './subscriber.ts'

/** Data about the controller that storage nodes are sent. */
export type ControllerIdentity = Pick<
  StorageUpdate,
  'clusterId' | 'recoveryEpoch' | 'controllerTerm' | 'controllerId' | 'controllerUrl'
>
export type BareCommand = NonNullable<StorageUpdate['commands']>[number]

/** Larger images are not sent whole: the node is told the version, sees the gap and pulls. */
export const SNAPSHOT_PARTITIONS_MAX = 1_000
const COMMANDS_BYTES_MAX = 400_000
/** Longer updates do not fit into a request; the node pulls them. */
const UPDATE_BYTES_MAX = 1_000_000

/** Returns the next update for the node, as JSON: the metadata that it lacks, or that it must pull. */
export function updateFor(
  identity: ControllerIdentity,
  metadata: MetadataState,
  subscriber: Subscriber,
): string {
  const text = JSON.stringify(draft(identity, metadata, subscriber))
  return Buffer.byteLength(text) <= UPDATE_BYTES_MAX
    ? text
    : JSON.stringify(mustPull(commonOf(identity, metadata)))
}

function draft(identity: ControllerIdentity, metadata: MetadataState, subscriber: Subscriber): StorageUpdate {
  const { broker, version: fromVersion, stateHash, repair, whole } = subscriber
  const { image, ring } = metadata
  const common = commonOf(identity, metadata)

  if (repair && stateHash !== null && fromVersion !== null)
    return { ...mustPull(common), repair: { version: fromVersion, stateHash } }
  if (whole.length > 0) return wholeOf(common, metadata)
  if (fromVersion === null) return { ...common, updateType: 'CONTROLLER_CHANGED', fromVersion: image.version }

  const commands = ring.since(fromVersion)
  if (commands === null) return wholeOf(common, metadata)
  // A push may go to any address that was registered. Verifiers go only to a node that asks for them, and proves what it is.
  if (commands.some(({ commandType }) => hasVerifiers(commandType)) && broker.incarnationId !== null)
    return mustPull(common)
  // Our storage nodes replay commands: the loss of a broker costs them 200 bytes. Other clients get the rows.
  if (broker.incarnationId !== null) return replayOf(common, fromVersion, commands)
  return changedPartitionCount(image, commands) > SNAPSHOT_PARTITIONS_MAX
    ? mustPull(common)
    : { ...common, updateType: 'DELTA', fromVersion, changes: delta(image, commands) }
}

type Common = ReturnType<typeof commonOf>

function commonOf(identity: ControllerIdentity, { image }: MetadataState) {
  const { version, stateHash, time: timestamp } = image
  return { ...identity, version, stateHash, timestamp }
}

function wholeOf(common: Common, { image }: MetadataState): StorageUpdate {
  const { users, acls } = image.security
  if (image.partitionCount + acls.size > SNAPSHOT_PARTITIONS_MAX || users.size > 0) return mustPull(common)
  return { ...common, updateType: 'FULL_SNAPSHOT', fromVersion: 0, snapshot: renderImage(image) }
}

/** Tells the node the version. It sees that it lacks something, and asks for it. */
function mustPull(common: Common): StorageUpdate {
  return { ...common, updateType: 'DELTA', fromVersion: common.version, commands: [] }
}

/** Sends the commands that fit. If they end before the newest version, there is no hash to compare with, and the rest follows with the next update. */
function replayOf(common: Common, fromVersion: number, commands: readonly AcceptedCommand[]): StorageUpdate {
  const part = firstBytes(commands, COMMANDS_BYTES_MAX)
  const { version, stateHash, ...rest } = common
  const upTo = part.length === commands.length ? { version, stateHash } : { version: part.at(-1)!.version }
  return { ...rest, ...upTo, updateType: 'DELTA', fromVersion, commands: part.map(bare) }
}

/** Returns the oldest commands that fit, at least one. */
export function firstBytes(
  commands: readonly AcceptedCommand[],
  bytesMax: number,
): readonly AcceptedCommand[] {
  let bytes = 0
  const end = commands.findIndex((command, i) => {
    bytes += command.commandData.length
    return i > 0 && bytes > bytesMax
  })
  return end < 0 ? commands : commands.slice(0, end)
}

/** Returns the command without the fields that only the change ring needs. */
export function bare({ version, commandType, commandData }: AcceptedCommand): BareCommand {
  return { version, commandType, commandData }
}
