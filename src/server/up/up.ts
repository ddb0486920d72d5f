import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import { dirname, join, relative, resolve } from 'node:path'
import { type Command, Option } from 'commander'
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import { hostPort, isEveryAddress, servedUrl } from 'dmq-wire/base/node-address'
import { shellWord } from 'dmq-wire/base/shell-word'
import { withHome } from 'dmq-wire/io/text-file'
import { callNode } from 'dmq-wire/rest/client/call'
import { wholeNumber } from '../../clients/cli/arguments.ts'
import { clusterClient } from '../../clients/cli/cluster-client.ts'
import { DEFAULT_BOOTSTRAP } from '../../clients/cli/login/login-file.ts'
import { isTyped } from '../../clients/cli/session.ts'
import type { MirrorAddress } from '../../metadata-node/mirror/address.ts'
import { mirrorAddress } from '../../metadata-node/mirror/address.ts'
import { LOCAL_KEY_FILE } from '../../shared/io/cluster-key-file.ts'
import { HttpClient } from '../../shared/io/http-client.ts'
import { isLoopback } from '../../shared/io/ip-address.ts'
import { listenAtAll } from '../../shared/io/listen.ts'
import { parseServices, type Service, type Services } from '../../shared/io/services.ts'
import type { RestClient } from '../../shared/protocol/rest/client/client.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { Child } from '../children.ts'
import { hasEnded, MAIN, spawnNode, stopTogether } from '../children.ts'
import { OPTIONS } from '../options/options.ts'
import { readOptions } from '../options/read-options.ts'
import { refuseSecretFlag } from '../options/secret-flags.ts'
import { prepareFolder } from './cluster-folder.ts'
import { asNode, CLIENT_FILES, equipAdmin, makeCertificates, tlsDirOf, wasSecure } from './secure-up.ts'

type UpOptions = {
  metadata: number
  storage: number
  metadataPort: number
  storagePort: number
  kafkaPort: number
  folder: string
  fresh?: boolean
  secure?: boolean
  mirror?: string
  tierDir?: string
  host?: string
  insecure?: boolean
  allowedHosts?: string
}
type Node = Child & {
  readonly service: Service
  /** Command for a shell that starts it again by hand. */
  readonly command: string
}

/** Shell command for this program, with its path. With the name alone, `npx` could fetch another program of that name from the registry. */
const DMQ = `node ${shellWord(shortest(MAIN))}`

const READY_TIMEOUT_MS = 300_000
const POLL_MS = 25

/** Adds `dmq up`: it runs a whole cluster on this machine, one process per node, and makes the files that the nodes need. */
export function up(program: Command): void {
  program
    .command('up')
    .description('run a cluster on this machine: three metadata nodes and three storage nodes')
    .option('--metadata <n>', 'metadata nodes', wholeNumber, 3)
    .option('--storage <n>', 'storage nodes', wholeNumber, 3)
    .option('--metadata-port <port>', 'port of the first metadata node', wholeNumber, 9091)
    .option('--storage-port <port>', 'port of the first storage node', wholeNumber, 8081)
    .option('--kafka-port <port>', "port of the first storage node for Kafka's clients", wholeNumber, 19092)
    .option('--folder <folder>', 'where data is kept for the next start', withHome, '.dmq')
    .option('--tier-dir <folder>', 'try tiered storage, with this folder in the place of a bucket')
    .addOption(
      new Option(
        '--mirror <url>',
        'mirror the metadata for SQL: sqlite:PATH or postgres://user@host/database',
      ).env(OPTIONS.mirror.env),
    )
    .option(
      '--host <address>',
      'listen there and not at localhost, such as 0.0.0.0 in a container; needs --secure or --insecure',
    )
    .addOption(
      new Option(
        '--insecure',
        'with --host: anybody who reaches it may read and delete everything',
      ).conflicts('secure'),
    )
    .option('--allowed-hosts <names>', 'more names by which clients reach its REST ports, with commas')
    .option('--secure', 'with TLS, authentication and ACLs; commands in this folder log in as the user admin')
    .option('--fresh', 'delete the data of the last run')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq up\n  dmq up --fresh --secure\n  dmq up --metadata 1 --storage 1\n  dmq up --mirror sqlite:.dmq/mirror.db',
    )
    .action(runCluster)
}

async function runCluster(given: UpOptions, command: Command): Promise<void> {
  if (isTyped(command, 'mirror')) refuseSecretFlag(OPTIONS.mirror, given.mirror)
  const begun = performance.now()
  const folder = resolve(given.folder)
  const isKept = given.fresh !== true && existsSync(join(folder, 'metadata-1', 'identity.json'))
  if (given.secure === true && isKept && !wasSecure(folder))
    throw new FatalError(
      `${given.folder} holds an open cluster. Add --fresh to forget it, or choose another --folder`,
    )
  const options = { ...given, secure: given.secure === true || (isKept && wasSecure(folder)) }
  await refuseOpenHost(options)
  const services = layout(options)
  // Checked once here, and not by every node.
  const mirror = options.mirror === undefined ? null : mirrorAddress(options.mirror)
  await checkPorts(services, options)

  const ofClients = wasSecure(folder) ? CLIENT_FILES.map(name => join(folder, name)) : []
  prepareFolder(
    folder,
    services,
    options.fresh === true ? { also: [...mirrorFilesIn(folder, mirror), ...ofClients] } : null,
  )
  if (options.secure) await makeCertificates(folder, services)
  const secured = (kind: Node['kind'], { id }: Service): string[] =>
    options.secure ? ['--secure', '--tls-dir', tlsDirOf(options.folder, kind, id)] : []

  const host = [
    ...(options.host === undefined ? [] : ['--host', options.host]),
    ...(options.insecure === true && !options.secure ? ['--insecure'] : []),
    ...(options.allowedHosts === undefined ? [] : ['--allowed-hosts', options.allowedHosts]),
  ]
  const nodes = [
    ...services.metadata.map(service =>
      startNode('metadata', service, options.folder, mirrored(options), [
        ...host,
        ...secured('metadata', service),
      ]),
    ),
    ...services.storage.map((service, i) =>
      startNode('storage', service, options.folder, {}, [
        ...kafkaArguments(options, i),
        ...host,
        ...secured('storage', service),
      ]),
    ),
  ]
  stopTogether(nodes, (node, how) => {
    process.stderr.write(endedText(node, how))
    return nodes.every(hasEnded)
  })

  // Below the level of the last release, storage nodes get ready only when it is raised.
  await ready(nodes, routes.live)
  await ready(
    nodes.filter(({ kind }) => kind === 'metadata'),
    routes.ready,
  )
  const http = new HttpClient(options.secure ? asNode(folder) : {})
  const client = clusterClient(
    services.metadata.map(({ url }) => url),
    READY_TIMEOUT_MS,
    http,
  )
  await raiseLevel(client)
  await ready(nodes, routes.ready)
  if (options.secure)
    await equipAdmin(
      client,
      folder,
      services.storage.map(({ host }, i) => hostPort(host, options.kafkaPort + i)),
    )
  http.close()
  process.stdout.write(`\n${welcome(services, options, performance.now() - begun)}\n\n`)
}

/** Each node would refuse too, but only after the folder is made. */
async function refuseOpenHost({ host, secure, insecure }: UpOptions): Promise<void> {
  const { options } = readOptions({ flags: {}, env: { DMQ_INSECURE: process.env.DMQ_INSECURE }, file: null })
  if (host === undefined || secure || insecure || options.insecure === 'true' || (await isLoopback(host)))
    return
  throw new FatalError(
    `${host} is not on the loopback interface, and anybody who reaches it could read and delete everything. Add --secure, or on a private network --insecure`,
  )
}

function layout({ metadata, storage, metadataPort, storagePort, host: given }: UpOptions): Services {
  // Nodes that listen at every address are reached at localhost as well.
  const host = given === undefined || isEveryAddress(given) ? 'localhost' : given
  const metadataServices = Array.from({ length: metadata }, (_, i) => ({
    id: i + 1,
    host,
    port: metadataPort + i,
  }))
  const storageServices = Array.from({ length: storage }, (_, i) => ({
    id: 101 + i,
    host,
    port: storagePort + i,
    ...(metadata > 0 ? { pairedMetadataServiceId: (i % metadata) + 1 } : {}),
  }))

  return parseServices(
    { services: { 'metadata-services': metadataServices, 'storage-services': storageServices } },
    'dmq up',
  )
}

/** Looks at all ports at once, so that the error names every one that is taken. */
async function checkPorts(
  { metadata, storage }: Services,
  { kafkaPort, host = 'localhost' }: UpOptions,
): Promise<void> {
  const taken: number[] = []
  const kafka = storage.map((_, i) => ({ port: kafkaPort + i }))
  const ports = [...metadata, ...storage, ...kafka].map(({ port }) => port)
  const twice = ports.find((port, i) => ports.indexOf(port) < i)
  if (twice !== undefined)
    throw new FatalError(
      `port ${twice} would be used twice: each further node takes the next port. Choose --metadata-port, --storage-port and --kafka-port further apart.`,
    )
  for (const port of ports) if (!(await isFree(port, host))) taken.push(port)
  if (taken.length === 0) return
  const which = taken.length === 1 ? `port ${taken[0]} is` : `ports ${taken.join(', ')} are`
  throw new FatalError(
    `${which} in use by another process. Stop it, or choose others with --metadata-port, --storage-port and --kafka-port.`,
  )
}

async function isFree(port: number, host: string): Promise<boolean> {
  const probe = createServer(socket => socket.destroy())
  try {
    await listenAtAll(probe, { host, port })
  } catch (error) {
    // A wrong address is told by the node that is to listen there.
    return (error as NodeJS.ErrnoException).code !== 'EADDRINUSE'
  }
  await new Promise(resolve => probe.close(resolve))
  return true
}

/** Returns the files of a mirror that lies in the cluster's folder. It is of the cluster that is forgotten. */
function mirrorFilesIn(folder: string, mirror: MirrorAddress | null): string[] {
  if (mirror?.kind !== 'sqlite' || dirname(resolve(mirror.path)) !== folder) return []
  return ['', '-wal', '-shm', '-journal'].map(ending => `${mirror.path}${ending}`)
}

function kafkaArguments({ kafkaPort, tierDir }: UpOptions, i: number): string[] {
  // Groups do not wait for more members: on a developer's machine, hardly any others come.
  return [
    '--kafka-port',
    String(kafkaPort + i),
    '--group-initial-rebalance-delay-ms',
    '0',
    '--group-heartbeat-interval-ms',
    '500',
    '--auto-create-topics',
    'true',
    ...(tierDir === undefined ? [] : ['--tier-dir', resolve(tierDir)]),
  ]
}

/** Returns the address of the mirror as an environment variable. Its password would be visible to other users of the machine in a command line. */
function mirrored({ mirror }: UpOptions): Record<string, string> {
  return mirror === undefined ? {} : { DMQ_MIRROR: mirror }
}

function startNode(
  kind: Node['kind'],
  service: Service,
  folder: string,
  given: Readonly<Record<string, string>>,
  more: readonly string[] = [],
): Node {
  const child = spawnNode([...nodeArguments(kind, service, resolve(folder)), ...more], given)
  return {
    kind,
    service,
    process: child,
    command: [commandText(kind, service, folder, given), ...more.map(shellWord)].join(' '),
  }
}

function nodeArguments(kind: Node['kind'], { id }: Service, folder: string): string[] {
  // Commands take a key from the environment first. The nodes must have the same one.
  const key =
    process.env.DMQ_CLUSTER_KEY || process.env.CLUSTER_KEY
      ? []
      : ['--cluster-key-file', join(folder, 'cluster.key')]
  return [
    kind,
    '--node-id',
    String(id),
    '--services',
    join(folder, 'services.json'),
    ...key,
    '--data-dir',
    join(folder, `${kind}-${id}`),
  ]
}

/** Returns the command for the directory that this process was started in. */
function commandText(
  kind: Node['kind'],
  service: Service,
  folder: string,
  given: Readonly<Record<string, string>>,
): string {
  const variables = Object.entries(given).map(([name, value]) => `${name}=${shellWord(shown(value))} `)
  return `${variables.join('')}${DMQ} ${nodeArguments(kind, service, folder).map(shellWord).join(' ')}`
}

/** Hides the address of a database. It may hold a password, which no terminal should show. */
function shown(mirror: string): string {
  return mirror.startsWith('sqlite:') ? mirror : 'postgres://...'
}

function shortest(path: string): string {
  const fromHere = relative('.', path)
  return fromHere.startsWith('..') ? path : fromHere
}

function endedText({ kind, service, command }: Node, how: string): string {
  return (
    `dmq: ${kind} node ${service.id} ended (${how}). To start it again, on its data, in another terminal (Ctrl-C there stops it, not here):\n` +
    `  ${command}\n`
  )
}

type Probe = typeof routes.live | typeof routes.ready

/** Waits until every node passes a probe. */
async function ready(nodes: readonly Node[], probe: Probe): Promise<void> {
  const http = new HttpClient()
  const until = performance.now() + READY_TIMEOUT_MS
  for (const { kind, service, process: child } of nodes) {
    while (!(await answersReady(http, service.url, probe))) {
      if (child.exitCode !== null)
        throw new FatalError(`${kind} node ${service.id} did not start; its reason is above`)
      if (performance.now() > until)
        throw new FatalError(`${kind} node ${service.id} is not ready after ${READY_TIMEOUT_MS / 1_000} s`)
      await new Promise(resolve => setTimeout(resolve, POLL_MS))
    }
  }

  http.close()
}

/** Raises `metadata.version` of a cluster that an earlier release has made. The controller refuses if a node that was started by hand is not ready for it. */
async function raiseLevel(client: RestClient): Promise<void> {
  try {
    const { features } = await client.call(routes.describeFeatures)
    for (const { feature, finalized, supported } of features)
      if (finalized < supported.max)
        await client.call(routes.updateFeatures, { body: { features: { [feature]: supported.max } } })
  } catch (error) {
    process.stderr.write(`dmq: the features of this release are not in force yet: ${messageOf(error)}\n`)
  }
}

function answersReady(http: HttpClient, url: string, probe: Probe): Promise<boolean> {
  return callNode({ http, url, timeoutMs: 1_000 }, probe).then(
    () => true,
    () => false,
  )
}

function welcome(
  { metadata, storage }: Services,
  { folder, kafkaPort, secure = false }: UpOptions,
  tookMs: number,
): string {
  const first = servedUrl(metadata[0]!.url, secure)
  const replicas = Math.min(3, storage.length)

  return [
    `The cluster is ready after ${(tookMs / 1_000).toFixed(1)} s. Its data stays in ${folder} for the next start. Ctrl-C stops everything.`,
    '',
    'Things to try in another terminal:',
    ...elsewhere(metadata, folder, secure),
    '  A job:',
    `     ${DMQ} queue create emails`,
    `     ${DMQ} job send emails --value '{"to":"ada@example.com"}'`,
    `     ${DMQ} queue receive emails --wait 5s --accept`,
    '  A record:',
    `     ${DMQ} topic create greetings --partitions 6 --replication-factor ${replicas}`,
    `     ${DMQ} produce greetings --value hello`,
    `     ${DMQ} consume greetings`,
    `  The console: ${first}/console/`,
    '',
    `The queue library connects to ${first}, and ${first}/docs describes the REST API.`,
    ...(secure ? secureLines(folder) : kafkaLines(hostPort(metadata[0]!.host, kafkaPort))),
  ].join('\n')
}

function secureLines(folder: string): string[] {
  const file = (name: string): string => shellWord(join(folder, name))
  return [
    `The cluster requires TLS and authentication. Its CA is ${file('certs/ca.crt')}, and the password of admin is in ${file('login.json')}.`,
    `     echo hello | kcat -F ${file('kcat.conf')} -t greetings -P    # for kafkajs: ${file('kafkajs.json')}; for Java: ${file('client.properties')}`,
    `     ${DMQ} user create billing --produce 'bills.*' --consume greetings    # an application, with its settings`,
  ]
}

function kafkaLines(address: string): string[] {
  return [
    `Kafka clients connect to ${address}:`,
    `     echo hello | kcat -b ${address} -t greetings -P; kcat -b ${address} -t greetings -C -e`,
    `     new Producer({ clientId: 'app', bootstrapBrokers: ['${address}'], serializers: stringSerializers })    // @platformatic/kafka`,
  ]
}

/** Returns the variables that commands need to find a cluster that is not where they look by themselves. */
function elsewhere(metadata: readonly Service[], folder: string, isSecure: boolean): string[] {
  const urls = metadata.map(({ url }) => url)
  const key = join(folder, 'cluster.key')
  const variables = [
    ...(urls.join() === DEFAULT_BOOTSTRAP
      ? []
      : [`DMQ_BOOTSTRAP=${shellWord(urls.map(url => servedUrl(url, isSecure)).join())}`]),
    ...(resolve(key) === resolve(LOCAL_KEY_FILE) ? [] : [`CLUSTER_KEY_FILE=${shellWord(resolve(key))}`]),
    ...(isSecure && resolve(key) !== resolve(LOCAL_KEY_FILE)
      ? [`DMQ_LOGIN_FILE=${shellWord(resolve(folder, 'login.json'))}`]
      : []),
    ...(isSecure ? [`CURL_HOME=${shellWord(resolve(folder))}`] : []),
  ]
  return variables.length === 0 ? [] : [`     export ${variables.join(' ')}    # first`]
}
