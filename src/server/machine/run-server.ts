import type { ChildProcess } from 'node:child_process'
import { hostname } from 'node:os'
import { join, resolve } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import { hostPort, isEveryAddress } from 'dmq-wire/base/node-address'
import { withHome } from 'dmq-wire/io/text-file'
import { everyAddressFor, isLoopback } from '../../shared/io/ip-address.ts'
import { type Child, spawnNode } from '../children.ts'
import { createLogger } from '../log/logger.ts'
import { requireClusterKey } from '../options/cluster-key.ts'
import { OPTIONS, type OptionSpec, type Options } from '../options/options.ts'
import { type OptionSources, readOptions, variablesOf } from '../options/read-options.ts'
import { clusterOfRecords } from './held-records.ts'
import { memoryShare } from './memory-share.ts'
import { refuseUnnamedNodes } from './node-certificates.ts'
import { listenerArguments, listenersOf, refuseSharedPorts } from './node-ports.ts'
import { placeOf } from './place.ts'
import type { ServerFlags } from './server-command.ts'
import { movedNodes, openServerFolder, ownKeyFile } from './server-folder.ts'
import { serveHealth } from './server-health.ts'
import { storageSlots } from './storage-slots.ts'
import { supervise } from './supervise.ts'

/** Derives the nodes of this machine, and starts them. Bad options are refused before anything is written. */
export async function runServer(flags: ServerFlags, sources: OptionSources): Promise<void> {
  const { options } = readOptions(sources)
  if (options.dataDir === null) throw new FatalError('where does this server keep its data? Give --data-dir')
  const folder = resolve(withHome(options.dataDir))
  const isInsecure = options.insecure === 'true'
  const isSecure = !isInsecure && options.tlsDir !== null
  const isPublic = isInsecure || isSecure
  const isLocal = !isPublic && flags.voters === undefined
  const place = placeOf(
    flags.voters ?? null,
    flags.name ?? (isLocal ? 'localhost' : hostname()),
    flags.id ?? null,
  )
  const host = options.host ?? (isPublic ? await everyAddressFor(place.host) : place.host)
  const slots = storageSlots(flags, place.id, folder)
  const listeners = listenersOf(flags, options, place, host)
  const memory = memoryShare(options.memoryBytes, slots.length)
  const storageArguments = new Map(
    slots.map(slot => [
      slot,
      [
        '--host',
        host,
        ...listenerArguments(listeners, slot),
        ...(memory === null ? [] : ['--memory', `${memory}`]),
      ],
    ]),
  )
  if (slots.length > 1) refuseSharedPorts(flags, listeners, slots)
  if (slots.length > 1 && options.tlsDir !== null) refuseUnnamedNodes(options.tlsDir, slots)
  if (!isPublic) await refuseBeyondLoopback([host, ...place.voters], options)

  const hasKey = options.clusterKey !== null || options.clusterKeyFile !== null
  if (hasKey || place.voters.length > 0) requireClusterKey(options.clusterKeyFile, options.clusterKey)
  const ports = { metadata: flags.metadataPort, storage: flags.storagePort }
  await refuseCopies(folder, movedNodes(folder, place, slots, ports), options)
  const services = await openServerFolder(folder, place, slots, ports)
  const key = hasKey || place.voters.length > 0 ? [] : ['--cluster-key-file', ownKeyFile(folder)]

  const start = (
    kind: Child['kind'],
    id: number,
    dataDir: string,
    port: number,
    more: readonly string[],
  ): ChildProcess => {
    const where = ['--data-dir', dataDir, '--services', services, '--port', `${port}`]
    const config = sources.file === null ? [] : ['--config', sources.file]
    const args = [
      kind,
      '--node-id',
      `${id}`,
      ...where,
      ...key,
      ...config,
      ...(isSecure ? ['--secure', 'true'] : []),
      ...more,
    ]
    return spawnNode(args, { ...asVariables(sources), DMQ_SETS_ASIDE: '1' })
  }
  // The metadata node of a lone server is known as localhost, so it must listen there.
  const metadataHost = place.voters.length === 0 && !isPublic ? 'localhost' : host
  const isVoter = place.id <= Math.max(1, place.voters.length)
  const voterAddress = { host: reachable(metadataHost), port: flags.metadataPort }
  if (flags.healthPort !== undefined) {
    const storage = slots.map(({ id, portShift }) => ({
      name: `storage node ${id}`,
      host: reachable(host),
      port: flags.storagePort + portShift,
    }))
    const metadata = isVoter ? { name: `metadata node ${place.id}`, ...voterAddress } : null
    await serveHealth({ host, port: flags.healthPort }, { storage, metadata })
  }

  const metadataFolder = join(folder, 'metadata')
  const spawnMetadata = (): ChildProcess => {
    const held = clusterOfRecords(slots)
    return start('metadata', place.id, metadataFolder, flags.metadataPort, [
      ...['--host', metadataHost, '--auto-join', options.autoJoin ?? `${place.voters.length > 0}`],
      ...(held === null ? [] : ['--held-cluster-id', held]),
    ])
  }
  const paired = isVoter ? ['--paired-voter', hostPort(voterAddress.host, voterAddress.port)] : []
  supervise(slots, {
    log: createLogger({ node: `server-${place.id}`, level: options.logLevel!, format: options.logFormat! }),
    metadata: isVoter ? { folder: metadataFolder, spawn: spawnMetadata } : null,
    spawnStorage: slot =>
      start('storage', slot.id, slot.folder, flags.storagePort + slot.portShift, [
        ...storageArguments.get(slot)!,
        ...paired,
      ]),
  })
}

/** Each node checks this too, but too late for the other: the metadata node of a lone server is always at localhost, and would lead at once. */
async function refuseCopies(
  folder: string,
  moved: ReturnType<typeof movedNodes>,
  options: Options,
): Promise<void> {
  if (moved.length === 0) return
  const { refuseCopy } = await import('../former-address.ts')
  const keyFile = options.clusterKeyFile ?? (options.clusterKey === null ? ownKeyFile(folder) : null)
  const credentials = { key: requireClusterKey(keyFile, options.clusterKey), tlsDir: options.tlsDir }
  await Promise.all(moved.map(node => refuseCopy(node.folder, node.formerUrl, credentials)))
}

/**
 * Returns the address at which this machine reaches a node that listens at `host`. One at `::` takes IPv4 too. The name
 * `localhost` may not resolve on a machine whose other addresses are all IPv6.
 */
function reachable(host: string): string {
  return isEveryAddress(host) ? '127.0.0.1' : host
}

/** Nodes get the flags of the server by their environment. */
function asVariables({ flags }: OptionSources): NodeJS.ProcessEnv {
  const given = (Object.values(OPTIONS) as OptionSpec[]).filter(({ flag }) => flags[flag] !== undefined)
  const variables: NodeJS.ProcessEnv = Object.fromEntries(
    given.map(option => [variablesOf(option)[0], flags[option.flag]]),
  )
  // The storage node gets this one as a flag, alone or in its listeners.
  for (const name of variablesOf(OPTIONS.kafkaPort)) variables[name] = ''
  // A flag goes before the environment, also where two options say the same.
  if (flags['cluster-key-file'] !== undefined)
    for (const name of variablesOf(OPTIONS.clusterKey)) variables[name] = ''
  return variables
}

async function refuseBeyondLoopback(hosts: readonly string[], { listeners }: Options): Promise<void> {
  const listening = [...(listeners ?? '').matchAll(/:\/\/\[?([^,\]]+)\]?:\d+/g)].map(([, host]) => host!)
  for (const host of [...hosts, ...listening])
    if ((await isLoopback(host)) !== true)
      throw new FatalError(
        `${host} is not on the loopback interface, and this server has no certificate: anybody who reaches it could read and delete everything. Make one with dmq cert create, and give --tls-dir. On a private network, --insecure goes without`,
      )
}
