import { existsSync, readdirSync, statSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { commandLine } from 'dmq-wire/base/command-line'
import { FatalError } from 'dmq-wire/base/errors'
import { nodeDisk } from '../../shared/io/node-disk.ts'
import { type Identity, readIdentity } from '../identity.ts'
import { readLastNodes } from '../machine/last-nodes.ts'

/** The file in which a data directory notes that it was cloned, so that the command can be repeated. */
export const CLONE_FILE = 'clone.json'

/** What a data directory notes of its cloning, from before anything else changes until its node starts. */
export type CloneNote = {
  readonly name: string
  readonly originalClusterId: string
  readonly fromVoter: number
  /** Left out by release 0.5. */
  readonly toBucketEnd?: boolean
  readonly isDone: boolean
}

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
    .concat(
      readLastNodes(folder)
        ?.nodes.map(node => node.folder)
        .filter(one => one.startsWith(folder + sep)) ?? [],
    )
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
  const missing = readLastNodes(folder)?.nodes.find(node => !ids.includes(node.id))
  if (missing !== undefined)
    throw new FatalError(
      `the server of ${folder} had storage node ${missing.id} on another disk, in ${missing.folder}. Name the copy of that directory too`,
    )
}

/** Called when a node starts. A later snapshot of its directory is of the clone, and can be cloned in turn. Throws {@link FatalError}. */
export function endCloning(folder: string): void {
  const path = join(folder, CLONE_FILE)
  if (!existsSync(path)) return
  const { name, isDone } = JSON.parse(nodeDisk.readFile(path).toString()) as CloneNote
  if (!isDone)
    throw new FatalError(
      `${folder}: ${commandLine('clone', [], { '--name': name })} was interrupted. Run it again`,
    )
  nodeDisk.remove(path)
}
