import { join } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import { decodeEntry, encodeHardState } from '../../metadata-node/consensus/entry-codec.ts'
import { restore } from '../../metadata-node/consensus/restore.ts'
import { encodeSnapshotHead } from '../../metadata-node/consensus/snapshot-head.ts'
import { MetadataState } from '../../metadata-node/node/metadata-state.ts'
import { BLANK_HARD_STATE } from '../../metadata-node/raft/entry.ts'
import type { Restored } from '../../metadata-node/raft/options.ts'
import { type Configuration, electorsOf, type Voter } from '../../metadata-node/raft/voters.ts'
import { SnapshotStore } from '../../metadata-node/raft-log/snapshot-store.ts'
import type { Disk } from '../../shared/io/disk.ts'
import { nodeClock } from '../../shared/io/node-clock.ts'
import type { Random } from '../../shared/io/random.ts'
import { COMMAND_TYPES, encodeCommand } from '../../shared/metadata/command.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { writeImage } from '../../shared/metadata/snapshot.ts'
import { hasTiers } from '../../shared/metadata/tier-config.ts'
import type { Mode } from '../../shared/security/mode.ts'
import { OPEN } from '../../shared/security/mode.ts'
import { openIdentity } from '../identity.ts'
import { modeKeptIn } from '../security/kept-mode.ts'
import { divergenceOf } from './divergence.ts'
import { newestCopy, type StorageCopy } from './newest-copy.ts'
import { type Cloning, recoveryCommands } from './recovery-commands.ts'
import { COPIES_NEEDED, divergedText, type Recovery } from './recovery-text.ts'
import { type Place, type StoppedNode, withStoppedNode } from './stopped-node.ts'

const READ_BYTES = 1024 * 1024

export type RecoveryOptions = {
  /**
   * Files in which storage nodes keep their copies of the metadata. The newest copy replaces a log that lacks what the copy has. If each has
   * something that the other lacks, nothing is done.
   */
  readonly copies: readonly string[]
  /** Set when everything that storage nodes know, and this log does not, may be forgotten. */
  readonly withoutCopies: boolean
  /** Id of a node whose data directory is empty: it begins with a copy. Null: the directory names the node. */
  readonly nodeId: number | null
  /** Set to change nothing, and only tell how far this log goes. The log that goes furthest loses least. */
  readonly dryRun: boolean
  /** Set for a copy that is to run beside its original, as a cluster of its own. */
  readonly clone?: Cloning
}

/**
 * Makes a cluster of one voter out of the data directory of a voter whose majority is lost for good, or of an empty one and a copy.
 *
 * Changes that the lost voters acknowledged are lost if neither this voter nor a storage node ever got them. Everything in this log counts
 * as committed from now on. The recovery epoch grows, and so the old voters are shut out: they may hold what contradicts this cluster.
 */
export async function recover(
  disk: Disk,
  random: Random,
  place: Place,
  options: RecoveryOptions,
): Promise<Recovery> {
  const { copies, nodeId, dryRun } = options
  const copy = await newestCopy(disk, copies)
  if (nodeId !== null && copy !== null && !disk.exists(join(place.folder, 'identity.json'))) {
    if (dryRun) return describe(nodeId, EMPTY, founding(copy, []), copy)
    openIdentity(disk, random, place.folder, 'metadata', nodeId)
  }

  const site = { disk, folder: place.folder, time: nodeClock.epoch() }
  return withStoppedNode(disk, place, node => recoverOpened(node, site, copy, options))
}

/** A data directory, and the time of what is done to it, in epoch milliseconds. */
export type OfflineSite = { readonly disk: Disk; readonly folder: string; readonly time: number }

/** Does {@link recover} for a node whose log the caller has opened. */
export async function recoverOpened(
  node: StoppedNode,
  { disk, folder, time }: OfflineSite,
  copy: StorageCopy | null,
  options: RecoveryOptions,
): Promise<Recovery> {
  const store = new SnapshotStore(disk, join(folder, 'snapshots'))
  try {
    return await recoverNode(node, store, copy, { ...options, time }, modeKeptIn(disk, folder))
  } finally {
    store.close()
  }
}

/** A log that has no entry yet. */
const EMPTY = { last: 0, runs: [], base: { index: 0, term: 0 }, hardState: BLANK_HARD_STATE, snapshots: [] }

async function recoverNode(
  node: StoppedNode,
  store: SnapshotStore,
  given: StorageCopy | null,
  { copies, withoutCopies, dryRun, clone, time }: RecoveryOptions & { readonly time: number },
  kept: Mode | null,
): Promise<Recovery> {
  const { nodeId: id, directoryUuid: uuid } = node.identity
  const metadata = new MetadataState(nodeClock)
  const { restored } = await restore(node.log, store, metadata, READ_BYTES)
  const before = restored.configurations.at(-1) ?? (given && founding(given, [{ id, uuid }]))
  if (before === null)
    throw new FatalError('this node belongs to no cluster yet: there is nothing to recover')
  if (given !== null && given.head.clusterId !== before.clusterId)
    throw new FatalError(
      `${given.path}: is of cluster ${given.head.clusterId}, and this node of ${before.clusterId}`,
    )
  const known = voterOf(node, before)

  const copy = lacks(node, restored, metadata, before, given) ? given : null
  const image = copy?.image ?? metadata.image
  const needsCopies = copies.length === 0 && !withoutCopies && image.brokers().length > 0
  const found = describe(id, restored, before, copy)
  const diverged = copy && divergenceOf({ ...found, image: metadata.image }, copy)
  const told = {
    ...found,
    needsCopies,
    hasTiers: hasTiers(image),
    diverged,
    ...(given !== null && given.head.recoveryEpoch < before.recoveryEpoch && { outdatedCopy: given.path }),
    security: newerMode(image.security.mode, kept),
  }
  if (dryRun) return told
  if (needsCopies) throw new FatalError(`nothing has been changed: ${COPIES_NEEDED}`)
  if (diverged !== null) throw new FatalError(divergedText(diverged, id))

  const recoveryEpoch = await begin({ node, store, restored, before, known, metadata, copy, clone, time })
  return { ...told, recoveryEpoch, done: true }
}

function describe(
  nodeId: number,
  restored: Omit<Restored, 'configurations' | 'tail'>,
  configuration: Configuration,
  copy: StorageCopy | null,
): Recovery {
  const { hardState, snapshots, last } = restored
  const { clusterId, recoveryEpoch } = configuration

  return {
    nodeId,
    clusterId,
    voters: electorsOf(configuration).map(({ id }) => id),
    recoveryEpoch,
    lastEntry: { index: last, term: lastTerm(restored) },
    committed: Math.max(hardState.commit, snapshots.at(-1)?.id.index ?? 0),
    copy: copy === null ? null : { path: copy.path, version: copy.head.version },
    security: copy?.image.security.mode ?? OPEN,
    needsCopies: false,
    hasTiers: copy !== null && hasTiers(copy.image),
    diverged: null,
    done: false,
  }
}

/** The node writes the mode that it has kept into the metadata when it starts. */
function newerMode(stored: Mode, kept: Mode | null): Mode {
  return kept !== null && kept.since > stored.since ? kept : stored
}

/** Returns the configuration for a node without a log. */
function founding({ head }: StorageCopy, voters: readonly Voter[]): Configuration {
  const { clusterId, recoveryEpoch } = head
  return { index: 0, clusterId, recoveryEpoch, voters, outgoing: null, learners: [] }
}

/** Returns this node as its own log has it. Throws FatalError if it does not vote there: nothing can be recovered from it. */
function voterOf({ identity }: Pick<StoppedNode, 'identity'>, configuration: Configuration): Voter {
  const { nodeId: id, directoryUuid: uuid } = identity
  const voters = electorsOf(configuration)
  const known = voters.find(voter => voter.id === id && voter.uuid === uuid)
  if (known !== undefined) return known
  throw new FatalError(
    `node ${id} is not a voter in its own log (voters: ${voters.map(voter => voter.id).join(', ')}): recover from the data directory of one that is`,
  )
}

function lastTerm({ runs, base }: Pick<Restored, 'runs' | 'base'>): number {
  return runs.at(-1)?.term ?? base.term
}

/**
 * Returns a later term or recovery epoch: at least the time of the recovery, in seconds. No cluster has an election every second, so
 * no real term is that high. This matters because the lost voters may have been in later terms than this log knows, and storage
 * nodes ignore a controller of an earlier term than one they have followed. And if the same backup is put back twice, the second
 * cluster must not be taken for the first.
 */
function later(than: number, time: number): number {
  return Math.max(than + 1, Math.floor(time / 1_000))
}

/**
 * Returns whether the copy has something that this log lacks. Also applies the whole log to `metadata`: all its entries count from now on.
 * It is not enough that the log is longer than the copy, because its last entries may never have been committed. The log must pass through
 * exactly the state that the copy has.
 */
function lacks(
  { log }: StoppedNode,
  { snapshots, last }: Restored,
  metadata: MetadataState,
  { recoveryEpoch }: Configuration,
  copy: StorageCopy | null,
): boolean {
  const version = copy?.head.version ?? 0
  const isThere = (): boolean =>
    metadata.image.version === version && metadata.image.stateHash === copy?.head.stateHash

  // Everything in a snapshot was committed.
  let isInLog = metadata.image.version > version || isThere()
  for (let index = (snapshots.at(-1)?.id.index ?? 0) + 1; index <= last;)
    for (const bytes of log.read(index, last, READ_BYTES)) {
      const { type, data } = decodeEntry(index, bytes)
      if ((COMMAND_TYPES as readonly string[]).includes(type)) metadata.apply(index, type, data)
      isInLog ||= isThere()
      index += 1
    }

  if (copy === null || copy.head.recoveryEpoch < recoveryEpoch) return false
  return copy.head.recoveryEpoch > recoveryEpoch || !isInLog
}

function takeOver(metadata: MetadataState, image: Image): void {
  const restoration = metadata.restore()
  for (const piece of writeImage(image)) restoration.take(piece)
  restoration.end()
  restoration.install()
}

/** Parts that the recovered cluster begins with. */
type Beginning = {
  readonly node: StoppedNode
  readonly store: SnapshotStore
  readonly restored: Restored
  readonly before: Configuration
  /** The only voter. */
  readonly known: Voter
  readonly metadata: MetadataState
  /** Takes the place of the log. */
  readonly copy: StorageCopy | null
  readonly clone: Cloning | undefined
  readonly time: number
}

/**
 * Begins the cluster with a snapshot that names this node as the only voter. It takes the place of the log: a node that is added later must never
 * see the configurations from before the recovery, because it would take itself for one of those that are shut out.
 *
 * The term comes first, with the vote for itself. If the process ends before the snapshot is there, the recovery begins again; if it ends after that,
 * the next start of the node removes the log. Returns the recovery epoch.
 */
async function begin({
  node,
  store,
  restored,
  before,
  known,
  metadata,
  copy,
  clone,
  time,
}: Beginning): Promise<number> {
  const { hardState, last } = restored
  const term = later(Math.max(hardState.term, lastTerm(restored)), time)
  const recoveryEpoch = later(Math.max(before.recoveryEpoch, copy?.head.recoveryEpoch ?? 0), time)
  if (copy !== null) takeOver(metadata, copy.image)
  const first = Math.max(last, metadata.image.version) + 1
  const at = { index: first - 1, term }
  for (const command of recoveryCommands(metadata.image, before.clusterId, clone, time))
    metadata.apply(++at.index, command.type, Buffer.from(encodeCommand(command)))
  // Below the level of leaping epochs there is no command, and the snapshot needs an index all the same.
  at.index = Math.max(at.index, first)

  const nothing = { resetTo: null, truncateFrom: null, firstIndex: 0, records: [], state: null }
  const clusterId = clone?.clusterId ?? before.clusterId
  const state = encodeHardState({ ...hardState, clusterId, term, votedFor: known.id })
  await node.log.append({ ...nothing, state })
  // The address in the log is that of the original.
  const voter = clone === undefined ? known : { id: known.id, uuid: known.uuid }
  const alone = {
    ...before,
    index: at.index,
    clusterId,
    recoveryEpoch,
    voters: [voter],
    outgoing: null,
    learners: [],
  }
  await store.write(at, encodeSnapshotHead(at, alone), metadata.capture(), async () => {}, 'received')
  await node.log.append({ ...nothing, resetTo: at.index })
  return recoveryEpoch
}
