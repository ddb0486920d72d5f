import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { counted } from 'dmq-wire/base/counted'
import { FatalError } from 'dmq-wire/base/errors'
import { nodeDisk } from '../../shared/io/node-disk.ts'
import { readIdentity } from '../identity.ts'
import type { LastNode } from './last-nodes.ts'
import type { StorageSlot } from './storage-slots.ts'

/** Returns how many replicas a broker holds, or is to get. */
export type ReplicasOn = (brokerId: number) => number

/**
 * Refuses storage nodes that do not fit those of the last start, above all if records would be left behind. A disk that has
 * failed is no reason: only its node stays down. `readReplicas` is called only if a node is left out or changes its folder.
 */
export async function refuseUnfitNodes(
  slots: readonly StorageSlot[],
  last: readonly LastNode[],
  dataDir: string,
  readReplicas: (folders: readonly string[]) => Promise<ReplicasOn>,
): Promise<void> {
  for (const slot of slots) refuseUnfitFolder(slot, last, dataDir)

  const slotOf = ({ id }: LastNode): StorageSlot | undefined => slots.find(slot => slot.id === id)
  const leftBehind = last.filter(node => {
    const slot = slotOf(node)
    return slot === undefined || (ownerOf(slot.folder) === null && ownerOf(node.folder) !== null)
  })
  if (leftBehind.length === 0) return

  const replicasOn = await readReplicas([...last, ...slots].map(({ folder }) => folder))
  const node = leftBehind.find(({ id }) => replicasOn(id) > 0)
  if (node === undefined) return
  const holds = `storage node ${node.id} holds ${counted(replicasOn(node.id), 'replica')} in ${node.folder}`
  const slot = slotOf(node)
  throw new FatalError(
    slot === undefined
      ? `${holds}, and these options leave it out. Start this server with it, even if its disk has failed, and run dmq broker decommission ${node.id} --wait. Then stop the server, and leave the node out`
      : `${holds}, and would start empty in ${slot.folder}. Move the folder there, or name its directory in --storage-dirs`,
  )
}

function refuseUnfitFolder(
  { id, disk, folder }: StorageSlot,
  last: readonly LastNode[],
  dataDir: string,
): void {
  const isNew = !last.some(node => node.folder === folder)
  if (isNew && disk !== dataDir && !existsSync(disk))
    throw new FatalError(
      `--storage-dirs names ${disk}, which does not exist. Mount its disk, and make the directory`,
    )
  const owner = ownerOf(folder) ?? id
  if (owner !== id)
    throw new FatalError(
      `${folder} is the data directory of storage node ${owner}, and would be that of ${id}. The order of --storage-dirs gives the ids, so it must stay: write - for a directory that was taken away`,
    )
}

/** Null: the folder is new, or cannot be read. */
function ownerOf(folder: string): number | null {
  try {
    return readIdentity(nodeDisk, join(folder, 'identity.json')).nodeId
  } catch {
    return null
  }
}
