import { existsSync, readdirSync, statSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { FatalError } from '../../base/errors.ts'
import { nodeDisk } from '../../io/node-disk.ts'
import { type Identity, readIdentity } from '../identity.ts'
import { readLastNodes } from '../machine/last-nodes.ts'

/** The file in which a data directory notes that it was cloned, so that the command can be repeated. */
export const CLONE_FILE = 'clone.json'

/** `identity` null: its contents were set aside by an earlier run. */
export type CopiedNode = { readonly folder: string; readonly identity: Identity | null }

/** Returns the data directories of nodes that are these folders, or lie directly in them. Throws {@link FatalError}. */
export function copiedNodesIn(given: readonly string[]): CopiedNode[] {
  const folders = new Set(given.map(one => resolve(one)).flatMap(nodeFoldersIn))
  for (const folder of given) refuseLeftOutDisks(resolve(folder), folders)
  return Array.from(folders, folder => {
    const path = join(folder, 'identity.json')
    return { folder, identity: existsSync(path) ? readIdentity(nodeDisk, path) : null }
  })
}

function nodeFoldersIn(folder: string): string[] {
  if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() !== true)
    throw new FatalError(`${folder} is not a directory; expected the data directory of a server or of a node`)
  if (isOfNode(folder)) return [folder]
  // A server keeps the folders of voters that were replaced under names with a dot.
  const inner = readdirSync(folder)
    .filter(name => !name.includes('.'))
    .map(name => join(folder, name))
    .filter(isOfNode)
  if (inner.length > 0) return inner
  throw new FatalError(
    `${folder} is not the data directory of a server or of a node: it has no identity.json, nor has a folder in it`,
  )
}

function isOfNode(folder: string): boolean {
  return ['identity.json', CLONE_FILE].some(name => existsSync(join(folder, name)))
}

/** The paths that a server has noted are those of the original, which may be on this very machine. So they are never followed. */
function refuseLeftOutDisks(folder: string, found: ReadonlySet<string>): void {
  if (isOfNode(folder)) return
  const ids = [...found].flatMap(one =>
    existsSync(join(one, 'identity.json')) ? readIdentity(nodeDisk, join(one, 'identity.json')).nodeId : [],
  )
  const missing = readLastNodes(folder)?.nodes.find(
    node => !ids.includes(node.id) && !node.folder.startsWith(folder + sep),
  )
  if (missing !== undefined)
    throw new FatalError(
      `the server of ${folder} had storage node ${missing.id} on another disk, in ${missing.folder}. Name the copy of that directory too`,
    )
}
