import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { FatalError } from '../../base/errors.ts'
import { nodeDisk } from '../../io/node-disk.ts'
import { parseServices, readServices } from '../../io/services.ts'
import { readIdentity } from '../identity.ts'
import { type Place, STORAGE_IDS } from './place.ts'

/** The same on every machine. */
export type RestPorts = { readonly metadata: number; readonly storage: number }

/** Writes the `services.json` of a server into its data directory, and returns its path. Throws, and changes nothing, if the folder is that of another place. */
export function writeServices(folder: string, place: Place, ports: RestPorts): string {
  const path = join(folder, 'services.json')
  const json = servicesOf(place, ports)
  parseServices(json, 'dmq server')
  refuseOtherPlace(folder, path, place)
  nodeDisk.makeFolder(folder)
  nodeDisk.replaceFile(path, Buffer.from(`${JSON.stringify(json, null, 2)}\n`))
  return path
}

/** Returns the path of the key of a server that is alone. It is made once. */
export function ownKeyFile(folder: string): string {
  const path = join(folder, 'cluster.key')
  if (!nodeDisk.exists(path)) nodeDisk.replaceFile(path, Buffer.from(`${randomBytes(32).toString('hex')}\n`))
  return path
}

function servicesOf({ voters, id, host }: Place, ports: RestPorts): object {
  const isAlone = voters.length === 0
  // A container that is made anew has another name. So the Raft log of a lone server does not have it.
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
  return { services: { 'metadata-services': metadata, 'storage-services': [...storage, ...further] } }
}

/** A voter may be replaced by one of another name. But a name keeps its place, and a folder its id. */
function refuseOtherPlace(folder: string, servicesFile: string, { voters, id }: Place): void {
  const identityFile = join(folder, 'storage', 'identity.json')
  if (nodeDisk.exists(join(folder, 'identity.json')))
    throw new FatalError(
      `${folder} is the data directory of a single node. Give dmq server a folder of its own`,
    )
  if (!nodeDisk.exists(identityFile)) return

  const before = nodeDisk.exists(servicesFile)
    ? readServices(servicesFile).metadata.map(({ host }) => host)
    : []
  if (voters.some((name, i) => before.includes(name) && before.indexOf(name) !== i))
    throw new FatalError(
      `--voters is ${voters.join()}, and was ${before.join()} for ${folder}. The order gives the ids, so it must stay`,
    )
  if (voters.length === 0 && before.length > 1)
    throw new FatalError(`${folder} belongs to a cluster of several servers. Give --voters ${before.join()}`)
  const idBefore = readIdentity(nodeDisk, identityFile).nodeId - STORAGE_IDS
  if (idBefore !== id)
    throw new FatalError(
      `${folder} is the data directory of server ${idBefore}, and this is server ${id}. Check --name, --id and the volume`,
    )
}
