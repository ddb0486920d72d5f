// `dmq clone`. Snapshots of volumes are taken at different moments, so the Raft logs in them contradict each other. The clone therefore
// begins as after `dmq recover`: one voter keeps its metadata, and the longest log of each partition leads. The machines need not
// reach each other, since each derives the same cluster id from the old one and a name.

import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import { decodeHardState } from '../../metadata-node/consensus/entry-codec.ts'
import { cloneIdFrom } from '../../shared/base/clone-id.ts'
import { LockFile } from '../../shared/io/lock-file.ts'
import { nodeClock } from '../../shared/io/node-clock.ts'
import { nodeDisk, removeFile, removeTree, renameEntry } from '../../shared/io/node-disk.ts'
import { nodeRandom } from '../../shared/io/node-random.ts'
import { CLONES_KEEP_THEIR_TIERS } from '../../shared/metadata/features.ts'
import { LEARNED_URLS_FILE } from '../../storage-node/node/learned-urls.ts'
import { ADDRESS_FILE } from '../former-address.ts'
import { clusterOfStorageNode } from '../machine/held-records.ts'
import { MODE_FILE } from '../security/kept-mode.ts'
import { CLONE_FILE, type CloneNote, type CopiedNode, copiedNodesIn } from './cloned-nodes.ts'
import { giveToOwner } from './folder-owner.ts'
import { recover } from './recover.ts'
import { NOTHING_IS_DELETED } from './recovery-text.ts'
import { renameCluster } from './rename-cluster.ts'
import { withStoppedNode } from './stopped-node.ts'

export type CloneOptions = {
  readonly name: string
  /** Id of the metadata node whose metadata the clone begins with. */
  readonly fromVoter: number
  readonly logStore: string
  /** True: tiered partitions go on where the bucket ends, and not where the snapshot does. */
  readonly toBucketEnd?: boolean
  readonly dryRun: boolean
}

type Step = 'keepsMetadata' | 'startsEmpty' | 'keepsRecords' | 'wasCloned'

export type Cloned = {
  readonly originalClusterId: string
  readonly clusterId: string
  readonly fromVoter: number
  readonly nodes: readonly { readonly folder: string; readonly step: Step }[]
  /** Where tiered partitions go on. Left out: there are none, or this machine does not keep the metadata. */
  readonly tiers?: 'snapshot' | 'bucketEnd'
  readonly done: boolean
}

const SET_ASIDE = 'before-clone'
/** The node that holds the lock needs its file, and an empty node must not start in a weaker security mode. */
const STAYS = [SET_ASIDE, CLONE_FILE, 'lock', 'lock.held', MODE_FILE]

/** Turns the copied data directories on this machine into nodes of a new cluster. It can be repeated. Throws {@link FatalError}. */
export async function clone(folders: readonly string[], options: CloneOptions): Promise<Cloned> {
  const { name, fromVoter, toBucketEnd = false, dryRun } = options
  if (name.trim() === '') throw new FatalError('--name is empty; expected any name, such as drill')
  const nodes = copiedNodesIn(folders)
  const originalClusterId = await originalOf(nodes, options)
  const clusterId = cloneIdOf(originalClusterId, name)
  const steps = nodes.map(node => ({ folder: node.folder, step: stepOf(node, options) }))

  const foldersWith = (step: Step): string[] =>
    steps.filter(one => one.step === step).map(({ folder }) => folder)
  const copies = foldersWith('keepsRecords')
    .filter(folder => clusterOfStorageNode(folder) === originalClusterId)
    .map(folder => join(folder, 'metadata-copy'))
  const recovery = {
    copies,
    withoutCopies: copies.length === 0,
    nodeId: null,
    clone: { clusterId, goesForward: toBucketEnd },
  }
  const change = async (step: Step, work: (folder: string) => Promise<unknown>): Promise<void> => {
    for (const folder of foldersWith(step))
      await noting(folder, { name, originalClusterId, fromVoter, toBucketEnd }, work)
  }

  const plan = (folder: string) =>
    recover(
      nodeDisk,
      nodeRandom,
      { folder, logStore: options.logStore },
      { ...recovery, copies: [], dryRun: true },
    )
  // It refuses a voter that cannot begin a cluster, while nothing has changed yet.
  const plans = await Promise.all(foldersWith('keepsMetadata').map(plan))
  const tiers =
    plans.some(({ hasTiers }) => hasTiers) && ({ tiers: toBucketEnd ? 'bucketEnd' : 'snapshot' } as const)
  const result: Cloned = { originalClusterId, clusterId, fromVoter, nodes: steps, ...tiers, done: !dryRun }
  for (const folder of foldersWith('startsEmpty')) {
    // A node that is no voter, or is half emptied, has nothing to say about that.
    const voters = (await plan(folder).catch(() => null))?.voters
    if (voters?.includes(fromVoter) === false)
      throw new FatalError(
        `--from-voter ${fromVoter} is not a voter of this cluster; expected one of ${voters.join(', ')}`,
      )
  }
  if (dryRun) return result

  await change('keepsMetadata', folder => recoverAsClone(folder, options.logStore, recovery))
  await change('startsEmpty', folder => whileLocked(folder, async () => setContentsAside(folder)))
  await change('keepsRecords', folder =>
    whileLocked(folder, () => renameCluster({ disk: nodeDisk, folder, time: nodeClock.epoch() }, clusterId)),
  )
  // A server would take the names in this file for a sign that it is a copy.
  for (const folder of folders) {
    const services = join(folder, 'services.json')
    if (
      existsSync(services) &&
      ['metadata', 'storage'].some(node => existsSync(join(folder, node, CLONE_FILE)))
    )
      renameEntry(services, `${services}.${SET_ASIDE}`)
  }
  return result
}

function cloneIdOf(originalClusterId: string, name: string): string {
  return cloneIdFrom(hash('sha256', `${originalClusterId} ${name}`))
}

/** Returns the cluster that all these nodes are copies of. Also makes sure that none of them runs. */
async function originalOf(nodes: readonly CopiedNode[], { name, logStore }: CloneOptions): Promise<string> {
  const found = new Map<string, string>()
  for (const { folder, identity } of nodes) {
    const note = noteIn(folder, name)
    const clusterId =
      identity?.kind === 'metadata' && note === null
        ? await withStoppedNode(
            nodeDisk,
            { folder, logStore },
            async ({ log }) => log.state && decodeHardState(log.state).clusterId,
          )
        : await whileLocked(folder, async () => note?.originalClusterId ?? clusterOfStorageNode(folder))
    if (clusterId !== null) found.set(clusterId, folder)
  }
  if (found.size === 1) return found.keys().next().value!
  const each = Array.from(found, ([clusterId, folder]) => `${folder} is of cluster ${clusterId}`).join(
    ', and ',
  )
  throw new FatalError(
    found.size === 0
      ? 'these nodes belong to no cluster yet: there is nothing to clone'
      : `${each}. Clone one cluster at a time`,
  )
}

function stepOf(
  { folder, identity }: CopiedNode,
  { name, fromVoter, toBucketEnd = false }: CloneOptions,
): Step {
  const note = noteIn(folder, name)
  if (note !== null && note.fromVoter !== fromVoter && identity?.kind !== 'storage')
    throw new FatalError(
      `${folder} was cloned with --from-voter ${note.fromVoter}. Give that again, or begin with fresh copies of the snapshots`,
    )
  if (
    (note?.toBucketEnd ?? toBucketEnd) !== toBucketEnd &&
    identity?.nodeId === fromVoter &&
    identity.kind === 'metadata'
  )
    throw new FatalError(
      `${folder} was cloned ${toBucketEnd ? 'without' : 'with'} --to-bucket-end. Do the same again, or begin with fresh copies of the snapshots`,
    )
  if (note?.isDone === true) return 'wasCloned'
  if (identity?.kind === 'storage') return 'keepsRecords'
  return identity?.nodeId === fromVoter ? 'keepsMetadata' : 'startsEmpty'
}

/** Null: the directory was not cloned under this name. */
function noteIn(folder: string, name: string): CloneNote | null {
  const path = join(folder, CLONE_FILE)
  const note = existsSync(path) ? (JSON.parse(nodeDisk.readFile(path).toString()) as CloneNote) : null
  return note?.name === name ? note : null
}

async function noting(
  folder: string,
  note: Omit<CloneNote, 'isDone'>,
  work: (folder: string) => Promise<unknown>,
): Promise<void> {
  const write = (isDone: boolean): void =>
    nodeDisk.replaceFile(join(folder, CLONE_FILE), Buffer.from(`${JSON.stringify({ ...note, isDone })}\n`))
  try {
    write(false)
    await work(folder)
    for (const name of [ADDRESS_FILE, LEARNED_URLS_FILE]) removeFile(join(folder, name))
    write(true)
  } finally {
    giveToOwner(folder)
  }
}

/** If the log and the copies of the storage nodes have diverged, a clone does not ask: the original has both. It keeps the log. */
async function recoverAsClone(
  folder: string,
  logStore: string,
  recovery: Omit<Parameters<typeof recover>[3], 'dryRun'>,
): Promise<void> {
  const run = (more: Partial<Parameters<typeof recover>[3]>) =>
    recover(nodeDisk, nodeRandom, { folder, logStore }, { ...recovery, dryRun: false, ...more })
  const withoutCopies = { copies: [], withoutCopies: true }
  // An earlier run may have come this far.
  if ((await run({ ...withoutCopies, dryRun: true })).clusterId === recovery.clone?.clusterId) return
  await run((await run({ dryRun: true })).diverged === null ? {} : withoutCopies)
}

async function whileLocked<T>(folder: string, work: () => Promise<T>): Promise<T> {
  const lock = LockFile.acquire(nodeDisk, folder)
  return work().finally(() => lock.release())
}

/** The directory itself may be a mount point, which cannot be renamed. */
function setContentsAside(folder: string): void {
  const aside = join(folder, SET_ASIDE)
  mkdirSync(aside, { recursive: true })
  for (const name of readdirSync(folder).filter(one => !STAYS.includes(one))) {
    removeTree(join(aside, name))
    renameEntry(join(folder, name), join(aside, name))
  }
  nodeDisk.syncFolder(aside)
}

const STEP_TEXTS: Readonly<Record<Step, string>> = {
  keepsMetadata: 'keeps its metadata, and is the first voter',
  startsEmpty: `starts empty, and gets the metadata from the first voter. Its files move to ${SET_ASIDE}/`,
  keepsRecords: 'keeps its records',
  wasCloned: 'is part of the clone already',
}

const TIER_TEXTS = {
  snapshot:
    'tiered topics have what the snapshot had. Objects that the original has uploaded since stay in the bucket, unused',
  bucketEnd:
    'tiered topics go on where the bucket ends, with its deletions too. That tears them from all else, which is of the snapshot: ' +
    'transactions are partial, jobs run again, and the new records of a transactional producer may be dropped as duplicates',
} as const
const TIER_RULES = `the clone needs a release that supports metadata.version ${CLONES_KEEP_THEIR_TIERS}. ${NOTHING_IS_DELETED}`

export function cloneText({ originalClusterId, clusterId, fromVoter, nodes, tiers, done }: Cloned): string {
  const next = done
    ? [
        `done. Run the same command on the other machines, and then start all of them under their new names. Metadata node ${fromVoter} must be among them`,
        'servers join the quorum by themselves; add single metadata nodes with dmq quorum add',
      ]
    : [
        'nothing has been changed. These must be copies: afterwards they cannot rejoin the original cluster',
        'run the same command with --yes',
      ]
  return [
    `the copy of cluster ${originalClusterId} ${done ? 'is now' : 'becomes'} cluster ${clusterId}`,
    ...nodes.map(({ folder, step }) => `- ${folder} ${STEP_TEXTS[step]}`),
    ...(tiers === undefined ? [] : [TIER_TEXTS[tiers], TIER_RULES]),
    ...next,
  ].join('\n')
}
