import { join, relative, resolve, sep } from 'node:path'
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import { nodeDisk } from '../../shared/io/node-disk.ts'
import { readIdentity } from '../identity.ts'
import { STORAGE_IDS } from './place.ts'
import type { StorageSlot } from './storage-slots.ts'

export type LastNode = Pick<StorageSlot, 'id' | 'folder'>

/** The storage nodes with which a server ran last. Without them, a disk that is left out of its flags would go unnoticed. */
export type LastNodes = { readonly serverId: number; readonly nodes: readonly LastNode[] }

const NAME = 'storage-nodes.json'

/** Returns null for a new server. Throws {@link FatalError}. */
export function readLastNodes(dataDir: string): LastNodes | null {
  const path = join(dataDir, NAME)
  if (nodeDisk.exists(path)) return parsed(path, dataDir)
  const folder = join(dataDir, 'storage')
  const identityFile = join(folder, 'identity.json')
  if (!nodeDisk.exists(identityFile)) return null
  const id = readIdentity(nodeDisk, identityFile).nodeId
  return { serverId: id - STORAGE_IDS, nodes: [{ id, folder }] }
}

/** A server with one node in its usual folder needs no file: the identity of that node says as much. */
export function writeLastNodes(dataDir: string, { serverId, nodes }: LastNodes): void {
  const path = join(dataDir, NAME)
  const [{ id, folder }] = nodes as [LastNode]
  if (nodes.length === 1 && id === STORAGE_IDS + serverId && folder === join(dataDir, 'storage')) {
    if (nodeDisk.exists(path)) nodeDisk.remove(path)
    return
  }
  // Folders inside the data directory move with it.
  const kept = nodes.map(node => ({
    id: node.id,
    folder: node.folder.startsWith(join(dataDir, sep)) ? relative(dataDir, node.folder) : node.folder,
  }))
  nodeDisk.replaceFile(path, Buffer.from(`${JSON.stringify({ serverId, nodes: kept }, null, 2)}\n`))
}

function parsed(path: string, dataDir: string): LastNodes {
  try {
    const { serverId, nodes } = JSON.parse(nodeDisk.readFile(path).toString()) as LastNodes
    return { serverId, nodes: nodes.map(({ id, folder }) => ({ id, folder: resolve(dataDir, folder) })) }
  } catch (error) {
    throw new FatalError(
      `${path}: is not readable (${messageOf(error)}). Delete it, and start this server with all the storage nodes that it had`,
    )
  }
}
