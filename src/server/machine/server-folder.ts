import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import { nodeDisk } from '../../shared/io/node-disk.ts'
import { parseServices, readServices } from '../../shared/io/services.ts'
import { type LastNodes, readLastNodes, writeLastNodes } from './last-nodes.ts'
import { refuseUnfitNodes } from './node-changes.ts'
import { type Place, STORAGE_IDS } from './place.ts'
import type { StorageSlot } from './storage-slots.ts'

/** The same on every machine. */
export type RestPorts = { readonly metadata: number; readonly storage: number }

/** Writes the `services.json` of a server into its data directory, and returns its path. Throws, and changes nothing, if the folder is that of another place, or has other nodes. */
export async function openServerFolder(
  folder: string,
  place: Place,
  slots: readonly StorageSlot[],
  ports: RestPorts,
): Promise<string> {
  const path = join(folder, 'services.json')
  const json = servicesOf(place, slots, ports)
  parseServices(json, 'dmq server')
  const last = readLastNodes(folder)
  refuseOtherPlace(folder, path, place, last)
  await refuseUnfitNodes(slots, last?.nodes ?? [], folder, async folders => {
    // The server's own process stays small unless it needs the metadata.
    const { readReplicas } = await import('./local-replicas.ts')
    return readReplicas(folders)
  })
  nodeDisk.makeFolder(folder)
  writeLastNodes(folder, { serverId: place.id, nodes: slots })
  nodeDisk.replaceFile(path, Buffer.from(`${JSON.stringify(json, null, 2)}\n`))
  return path
}

/** Returns the nodes of this server that had another address at its last start. */
export function movedNodes(
  folder: string,
  place: Place,
  slots: readonly StorageSlot[],
  ports: RestPorts,
): { readonly folder: string; readonly formerUrl: string }[] {
  const path = join(folder, 'services.json')
  if (!nodeDisk.exists(path)) return []
  const before = readServices(path)
  const now = parseServices(servicesOf(place, slots, ports), 'dmq server')
  const nodes = [
    { kind: 'metadata', id: place.id, folder: join(folder, 'metadata') } as const,
    ...slots.map(({ id, folder }) => ({ kind: 'storage', id, folder }) as const),
  ]
  return nodes.flatMap(({ kind, id, folder }) => {
    const [formerUrl, url] = [before, now].map(services => services[kind].find(one => one.id === id)?.url)
    return formerUrl === undefined || formerUrl === url ? [] : [{ folder, formerUrl }]
  })
}

/** Returns the path of the key of a server that is alone. It is made once. */
export function ownKeyFile(folder: string): string {
  const path = join(folder, 'cluster.key')
  if (!nodeDisk.exists(path)) nodeDisk.replaceFile(path, Buffer.from(`${randomBytes(32).toString('hex')}\n`))
  return path
}

function servicesOf({ voters, id, host }: Place, slots: readonly StorageSlot[], ports: RestPorts): object {
  const isAlone = voters.length === 0
  // A container that is made again has another name. So the Raft log of a lone server does not have it.
  const metadata = (isAlone ? ['localhost'] : voters).map((host, i) => ({
    id: i + 1,
    host,
    port: ports.metadata,
  }))
  const storage = (isAlone ? [host] : voters).map((host, i) => ({
    id: STORAGE_IDS + i + 1,
    host,
    port: ports.storage,
    pairedMetadataServiceId: i + 1,
  }))
  const further = id > metadata.length ? [{ id: STORAGE_IDS + id, host, port: ports.storage }] : []
  const own = slots
    .filter(({ index }) => index > 0)
    .map(slot => ({
      id: slot.id,
      host,
      port: ports.storage + slot.portShift,
      hostId: STORAGE_IDS + id,
      ...(id > metadata.length ? {} : { pairedMetadataServiceId: id }),
    }))
  return { services: { 'metadata-services': metadata, 'storage-services': [...storage, ...further, ...own] } }
}

/** A voter may be replaced by one of another name. But a name keeps its place, and a folder its id. */
function refuseOtherPlace(
  folder: string,
  servicesFile: string,
  { voters, id }: Place,
  last: LastNodes | null,
): void {
  if (nodeDisk.exists(join(folder, 'identity.json')))
    throw new FatalError(
      `${folder} is the data directory of a single node. Give dmq server a folder of its own`,
    )
  if (last === null) return

  const before = nodeDisk.exists(servicesFile)
    ? readServices(servicesFile).metadata.map(({ host }) => host)
    : []
  if (voters.some((name, i) => before.includes(name) && before.indexOf(name) !== i))
    throw new FatalError(
      `--voters is ${voters.join()}, and was ${before.join()} for ${folder}. The order gives the ids, so it must stay`,
    )
  if (voters.length === 0 && before.length > 1)
    throw new FatalError(`${folder} belongs to a cluster of several servers. Give --voters ${before.join()}`)
  if (last.serverId !== id)
    throw new FatalError(
      `${folder} is the data directory of server ${last.serverId}, and this is server ${id}. Check --name, --id and the volume`,
    )
}
