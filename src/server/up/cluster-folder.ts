import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import { LockFile } from '../../shared/io/lock-file.ts'
import { nodeDisk, removeFile, removeTree } from '../../shared/io/node-disk.ts'
import type { Service, Services } from '../../shared/io/services.ts'
import { readServices } from '../../shared/io/services.ts'
import { makeIgnoredFolder } from '../git-ignore.ts'
import { CLIENT_FILES } from './secure-up.ts'

/** The folder of `dmq up`. It may hold other people's files, so only what DMQ has made there is replaced or deleted. */

const NODE_FOLDER = /^(metadata|storage)-\d+$/
const OWN_ENTRIES = [
  'cluster.key',
  'services.json',
  'certs/',
  'metadata-[0-9]*/',
  'storage-[0-9]*/',
  ...CLIENT_FILES,
].map(name => `/${name}`)
/** Entries that a node makes in its data directory. The lock files go last, with the folder. */
const OF_NODES =
  /^(raft|snapshots|records|metadata-copy|ballast|identity\.json|clean-stop\.json|security-mode\.json)(\.tmp)?$/

/**
 * Makes the files that nodes are started with. The key of an earlier run is kept. With `fresh`, that run's data is
 * deleted first, and so are the files `also`. Throws, and changes nothing, if a node runs on the folder.
 */
export function prepareFolder(
  folder: string,
  services: Services,
  fresh: { readonly also: readonly string[] } | null,
): void {
  makeIgnoredFolder(folder, OWN_ENTRIES)
  const file = join(folder, 'services.json')
  const nodes = nodeFolders(folder)
  const before = ownServices(file, nodes.length > 0)
  const isOther = before !== null && metadataIds(before) !== metadataIds(services)

  whileLocked(nodes, () => {
    if (fresh === null && isOther && nodes.includes(join(folder, 'metadata-1')))
      throw new FatalError(
        `${folder} holds a cluster with another number of metadata nodes. Start it as it was, or add --fresh to forget it.`,
      )
    if (fresh === null) return
    for (const node of nodes) deleteData(node)
    for (const path of fresh.also) removeFile(path)
  })
  if (fresh !== null) for (const node of nodes) removeIfEmpty(node)

  const keyFile = join(folder, 'cluster.key')
  if (!existsSync(keyFile)) writeFileSync(keyFile, `${randomBytes(32).toString('hex')}\n`, { mode: 0o600 })
  writeFileSync(file, textOf(services))
}

/** Returns the data directories in the folder. One that only has such a name is left alone. */
function nodeFolders(folder: string): string[] {
  const named = readdirSync(folder).filter(name => NODE_FOLDER.test(name))
  return named.map(name => join(folder, name)).filter(path => existsSync(join(path, 'identity.json')))
}

function whileLocked(nodes: readonly string[], work: () => void): void {
  const locks: LockFile[] = []
  try {
    for (const node of nodes) locks.push(LockFile.acquire(nodeDisk, node))
    work()
  } finally {
    for (const lock of locks) lock.release()
  }
}

/** The identity goes last. If the process ends in between, the next one still knows the folder as a node's. */
function deleteData(node: string): void {
  const names = readdirSync(node).filter(name => OF_NODES.test(name) && name !== 'identity.json')
  for (const name of [...names, 'identity.json']) removeTree(join(node, name))
}

function removeIfEmpty(node: string): void {
  if (readdirSync(node).every(name => name === 'lock.held')) removeTree(node)
}

/** Returns the nodes of the last run; null: there was none. Throws if somebody else has written the file. */
function ownServices(file: string, hasNodes: boolean): Services | null {
  if (!existsSync(file)) return null
  try {
    const services = readServices(file)
    const hosts = new Set([...services.metadata, ...services.storage].map(({ host }) => host))
    const isLocal = hosts.size === 1 && (hasNodes || hosts.has('localhost'))
    if (isLocal && (hasNodes || readFileSync(file, 'utf8') === textOf(services))) return services
  } catch {
    // An empty file is what an interrupted run leaves.
    if (readFileSync(file, 'utf8') === '') return null
  }
  throw new FatalError(
    `${file} was not written by dmq up, which would replace it. Choose another folder with --folder.`,
  )
}

function metadataIds({ metadata }: Services): string {
  return metadata.map(({ id }) => id).join()
}

function textOf({ metadata, storage }: Services): string {
  const entry = ({ id, host, port, pairedId }: Service) => ({
    id,
    host,
    port,
    ...(pairedId === null ? {} : { pairedMetadataServiceId: pairedId }),
  })
  const services = { 'metadata-services': metadata.map(entry), 'storage-services': storage.map(entry) }
  return `${JSON.stringify({ services }, null, 2)}\n`
}
