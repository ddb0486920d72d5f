import { join } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import { withHome } from 'dmq-wire/io/text-file'
import { printText } from '../clients/cli/output.ts'
import type { ClusterKey } from '../shared/io/cluster-key.ts'
import { type DiskSpace, diskSpace } from '../shared/io/disk-space.ts'
import { LockFile } from '../shared/io/lock-file.ts'
import { closeToOthers } from '../shared/io/node-disk.ts'
import { readServices, type Service, type Services } from '../shared/io/services.ts'
import type { World } from '../shared/io/world.ts'
import { dropBallastIfFull, keepBallast } from './ballast.ts'
import { type Identity, openIdentity } from './identity.ts'
import { createLogger, type Log } from './log/logger.ts'
import { requireClusterKey } from './options/cluster-key.ts'
import type { Options } from './options/options.ts'

/** Parts that every node has before it does anything: its identity, its cluster, and a data directory of its own. */
export type NodeSetup = {
  readonly services: Services
  readonly self: Service
  readonly key: ClusterKey
  readonly log: Log
  /** The data directory. */
  readonly folder: string
  readonly lock: Pick<LockFile, 'release'>
  readonly identity: Identity
  /** Returns the space on the disk of the data directory. */
  readonly diskSpace: () => DiskSpace
}

/** Sets up a node. Throws {@link FatalError} if the options, the configuration file or the data directory do not allow a start. */
export function setUpNode(
  kind: Identity['kind'],
  options: Options,
  { disk, random }: Pick<World, 'disk' | 'random'>,
): NodeSetup {
  const services = readServices(options.services ?? 'services.json', warning =>
    printText(`dmq: ${warning}`, process.stderr),
  )
  const self = ownService(kind, services[kind], options.nodeId)
  const key = requireClusterKey(options.clusterKeyFile, options.clusterKey)
  const name = `${kind}-${self.id}`
  const log = createLogger({ node: name, level: options.logLevel!, format: options.logFormat! })

  const folder = withHome(options.dataDir ?? join('.dmq', name))
  dropBallastIfFull(disk, folder)
  const lock = LockFile.acquire(disk, folder)
  const identity = openIdentity(disk, random, folder, kind, self.id)
  closeToOthers(folder)
  if (kind === 'storage') keepBallast(disk, folder)
  return { services, self, key, log, folder, lock, identity, diskSpace: () => diskSpace(folder) }
}

function ownService(kind: Identity['kind'], services: readonly Service[], nodeId: number | null): Service {
  const self = services.find(({ id }) => id === nodeId)
  if (self !== undefined) return self
  const known = services.map(({ id }) => id).join(', ')
  const given =
    nodeId === null
      ? 'which node is this? Give --node-id (or KRAFT_NODE_ID)'
      : `${kind} node ${nodeId} is not in services.json`
  throw new FatalError(`${given}; services.json has the ${kind} nodes ${known || '(none)'}`)
}
