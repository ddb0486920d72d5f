import { hostname, totalmem } from 'node:os'
import { join, resolve } from 'node:path'
import { FatalError } from '../../base/errors.ts'
import { addressOf, hostPort } from '../../base/node-address.ts'
import { KAFKA_LISTENER } from '../../broker/listener.ts'
import { printText } from '../../cli/output.ts'
import { isLoopback } from '../../io/ip-address.ts'
import { withHome } from '../../io/text-file.ts'
import { type Child, spawnNode, stopTogether } from '../children.ts'
import { requireClusterKey } from '../options/cluster-key.ts'
import { OPTIONS, type OptionSpec, type Options } from '../options/options.ts'
import { type OptionSources, readOptions, variablesOf } from '../options/read-options.ts'
import { defaultMemoryBytes } from '../storage/memory-budgets.ts'
import { type Place, placeOf, STORAGE_IDS } from './place.ts'
import type { ServerFlags } from './server-command.ts'
import { ownKeyFile, writeServices } from './server-folder.ts'

const KAFKA_PORT = 9092
/** What the metadata node and this process take of a container's memory. */
const OTHERS_BYTES = 256 * 1024 * 1024

/** Starts the nodes of this machine. If one of them ends, so does the server: its supervisor starts both again. */
export async function runServer(flags: ServerFlags, sources: OptionSources): Promise<void> {
  const { options } = readOptions(sources)
  if (options.dataDir === null) throw new FatalError('where does this server keep its data? Give --data-dir')
  const folder = resolve(withHome(options.dataDir))
  const isInsecure = flags.insecure === true || /^(true|yes|on|1)$/i.test(sources.env.DMQ_INSECURE ?? '')
  const isSecure = !isInsecure && options.tlsDir !== null
  if (isInsecure && options.secure === 'true')
    throw new FatalError('--secure and --insecure are both given; leave one of them out')
  const isPublic = isInsecure || isSecure
  const isLocal = !isPublic && flags.voters === undefined
  const place = placeOf(
    flags.voters ?? null,
    flags.name ?? (isLocal ? 'localhost' : hostname()),
    flags.id ?? null,
  )
  const host = options.host ?? (isPublic ? '0.0.0.0' : place.host)
  const listeners = listenerArguments(flags, options, place, host)
  if (!isPublic) await refuseBeyondLoopback([host, ...place.voters], options)

  const hasKey = options.clusterKey !== null || options.clusterKeyFile !== null
  if (hasKey || place.voters.length > 0) requireClusterKey(options.clusterKeyFile, options.clusterKey)
  const services = writeServices(folder, place, { metadata: flags.metadataPort, storage: flags.storagePort })
  const key = hasKey || place.voters.length > 0 ? [] : ['--cluster-key-file', ownKeyFile(folder)]

  const start = (kind: Child['kind'], id: number, port: number, more: readonly string[]): Child => {
    const where = ['--data-dir', join(folder, kind), '--services', services, '--port', `${port}`]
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
    return { kind, process: spawnNode(args, asVariables(sources)) }
  }
  // The metadata node of a lone server is known as localhost, so it must listen there.
  const metadataHost = place.voters.length === 0 && !isPublic ? 'localhost' : host
  const isVoter = place.id <= Math.max(1, place.voters.length)
  const nodes = [
    ...(isVoter ? [start('metadata', place.id, flags.metadataPort, ['--host', metadataHost])] : []),
    start('storage', STORAGE_IDS + place.id, flags.storagePort, [
      '--host',
      host,
      ...listeners,
      ...memoryArguments(options),
    ]),
  ]
  stopTogether(nodes, ({ kind }, how) => {
    printText(`dmq: the ${kind} node has ended (${how}), so this server ends`, process.stderr)
    return true
  })
  for (const signal of ['SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const)
    process.on(signal, () => {
      for (const node of nodes) node.process.kill('SIGUSR2')
    })
}

/** Nodes get the flags of the server by their environment, where no other user sees a secret. */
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

function listenerArguments(
  { advertise, outsidePort }: ServerFlags,
  options: Options,
  place: Place,
  host: string,
): string[] {
  const port = options.kafkaPort ?? KAFKA_PORT
  if (advertise === undefined) return options.listeners === null ? ['--kafka-port', `${port}`] : []
  if (options.listeners !== null)
    throw new FatalError('--advertise adds a listener, and there are --listeners: give one of the two')
  const outside = /:\d+$/.test(advertise) ? addressOf(`http://${advertise}`) : null
  if (outside === null)
    throw new FatalError(
      `--advertise is ${JSON.stringify(advertise)}; an address at which clients reach this server is expected, such as kafka.example.org:31092`,
    )
  const both = (inside: string, other: string): string => `${KAFKA_LISTENER}://${inside},OUTSIDE://${other}`
  return [
    ...['--listeners', both(hostPort(host, port), hostPort(host, outsidePort))],
    ...['--advertised-listeners', both(hostPort(place.host, port), hostPort(outside.host, outside.port))],
  ]
}

async function refuseBeyondLoopback(hosts: readonly string[], { listeners }: Options): Promise<void> {
  const listening = [...(listeners ?? '').matchAll(/:\/\/\[?([^,\]]+)\]?:\d+/g)].map(([, host]) => host!)
  for (const host of [...hosts, ...listening])
    if ((await isLoopback(host)) !== true)
      throw new FatalError(
        `${host} is not on the loopback interface, and this server has no certificate: anybody who reaches it could read and delete everything. Make one with dmq cert create, and give --tls-dir. On a private network, --insecure goes without`,
      )
}

function memoryArguments({ memoryBytes }: Options): string[] {
  const limit = process.constrainedMemory()
  if (memoryBytes !== null || limit <= 0 || limit >= totalmem()) return []
  return ['--memory', `${defaultMemoryBytes(Math.max(1, limit - OTHERS_BYTES))}`]
}
