import { type Command, InvalidArgumentError } from 'commander'
import { FatalError } from 'dmq-wire/base/errors'
import { hostFault, plainHost } from 'dmq-wire/base/node-address'
import { timeText } from 'dmq-wire/base/time-text'
import { withHome } from 'dmq-wire/io/text-file'
import { wholeNumber } from '../../clients/cli/arguments.ts'
import { printJson, printText } from '../../clients/cli/output.ts'
import { table } from '../../clients/cli/table.ts'
import { readServices } from '../../shared/io/services.ts'
import { checkedNodeCount, storageIdOf } from '../machine/place.ts'
import type { CertificateFolder, Holder } from './certificate-folder.ts'

export const CERTIFICATE_DAYS = 365

type Flags = { readonly folder: string; readonly days: number; readonly json?: boolean }
type CreateFlags = Flags & {
  readonly voters?: number
  readonly storageNodes?: number
  readonly services?: string
  readonly also?: string[]
  readonly together?: boolean
}

/** Adds `dmq cert`. It works on files alone, so it also helps while the cluster is down. */
export function cert(program: Command): void {
  const group = program
    .command('cert')
    .description('make a CA and certificates for nodes and clients, and renew them')
  const command = (name: string, description: string, example: string): Command =>
    group
      .command(name)
      .description(description)
      .option('--folder <folder>', 'where the CA and all certificates are kept', withHome, 'certs')
      .option('--json', 'print JSON')
      .addHelpText('after', `\nExample:\n  dmq cert ${example}`)
  const issuing = (...parts: Parameters<typeof command>): Command =>
    command(...parts).option('--days <n>', 'how long they are valid', days, CERTIFICATE_DAYS)

  issuing(
    'create',
    'make a folder for each machine, with its certificate and the cluster key; and the CA, if there is none',
    'create host1 host2 host3',
  )
    .argument('[hosts...]', 'the machines of dmq server, in the order of their ids')
    .option('--voters <n>', 'the number of them that run a metadata node (default: all)', wholeNumber)
    .option('--storage-nodes <n>', 'maximum number of storage nodes on each (default: 1)', wholeNumber)
    .option(
      '--services <file>',
      'instead of hosts: a folder for each node of this services.json, without the cluster key',
    )
    .option('--also <hosts>', 'further names at which clients reach the nodes, with commas', parseHosts)
    .option('--together', 'one certificate for all, as for one Secret of Kubernetes')
    .action(async (hosts: string[], flags: CreateFlags, self: Command) => {
      if ((hosts.length === 0) === (flags.services === undefined))
        self.error('error: name the hosts, or give --services')
      if (flags.services !== undefined && flags.storageNodes !== undefined)
        self.error('error: --storage-nodes is for hosts; --services names all nodes itself')
      await inFolder(
        flags,
        'Copy the files of each folder to its machine, into the folder that --tls-dir names there.',
        async folder => {
          for (const holder of holdersOf(hosts.flatMap(parseHosts), flags))
            await folder.addNodes(holder, flags.days, flags.services === undefined)
        },
      )
    })
  issuing('client', 'make a certificate with which a client logs in as a user', 'client billing')
    .argument('<user>')
    .option('--new-key', 'with a new key, as after its certificate was revoked')
    .action((user: string, flags: Flags & { newKey?: boolean }) =>
      inFolder(flags, '', folder => folder.addClient(user, flags.days, flags.newKey)),
    )
  issuing('renew', 'issue all certificates again', 'renew')
    .option('--new-keys', 'with new keys, as always after dmq cert new-ca')
    .action((flags: Flags & { newKeys?: boolean }) =>
      inFolder(flags, COPY, folder => folder.renew(flags.days, flags.newKeys)),
    )
  command('new-ca', 'begin to change the CA: a new one is trusted beside the old', 'new-ca').action(
    (flags: Flags) =>
      inFolder(
        flags,
        `${COPY} Give ca.crt to all clients too. When dmq security shows both CAs at every node: dmq cert renew.`,
        folder => folder.beginCaChange(),
      ),
  )
  command(
    'drop-old-ca',
    'end the change of the CA, when all nodes and clients have renewed certificates',
    'drop-old-ca',
  ).action((flags: Flags) => inFolder(flags, COPY, folder => folder.dropOldCa()))
  command('list', 'list the certificates, and when they expire', 'list').action((flags: Flags) =>
    inFolder(flags, '', () => {}),
  )
}

/** Not the whole folder: its cluster.key may be one that the machines have retired. */
const COPY =
  'Copy tls.crt, tls.key and ca.crt to each machine, and leave its cluster.key alone. Under systemd, then run systemctl reload dmq; other nodes read them within seconds.'

async function inFolder(
  { folder: path, json }: Flags,
  next: string,
  work: (folder: CertificateFolder) => unknown,
): Promise<void> {
  const { CertificateFolder } = await import('./certificate-folder.ts')
  const folder = new CertificateFolder(path)
  await work(folder)
  const certificates = folder.list()
  if (json === true) return printJson(JSON.stringify({ ca: folder.caFile, certificates }, null, 2))
  const rows = certificates.map(({ folder, names, expiresAt }) => [
    folder,
    timeText(expiresAt),
    names.filter(name => !/^(localhost|127\.0\.0\.1|0:0:0:0:0:0:0:1)$/.test(name)).join(' '),
  ])
  printText(
    `${table(['FOLDER', 'GOOD UNTIL', 'FOR'], rows)}\n\n${next} Clients trust ${folder.caFile}. Keep ca.key away from the nodes.`.replace(
      '\n ',
      '\n',
    ),
  )
}

function holdersOf(
  hosts: readonly string[],
  { services, voters = hosts.length, storageNodes = 1, also = [], together }: CreateFlags,
): Holder[] {
  const named = services === undefined ? null : readServices(services)
  const each: Holder[] =
    named === null
      ? hosts.map((host, i) => ({
          name: host.replaceAll(':', '-'),
          hosts: [host, ...also],
          nodes: [
            ...(i < voters ? [{ kind: 'metadata', id: i + 1 } as const] : []),
            ...Array.from(
              { length: checkedNodeCount(storageNodes) },
              (_, index) => ({ kind: 'storage', id: storageIdOf(i + 1, index) }) as const,
            ),
          ],
        }))
      : (['metadata', 'storage'] as const).flatMap(kind =>
          named[kind].map(({ id, host }) => ({
            name: `${kind}-${id}`,
            hosts: [host, ...also],
            nodes: [{ kind, id }],
          })),
        )
  const twice = hosts.find((host, i) => hosts.indexOf(host) !== i)
  if (twice !== undefined) throw new FatalError(`${twice} is named twice`)
  return together
    ? [
        {
          name: 'nodes',
          hosts: each.flatMap(({ hosts }) => hosts),
          nodes: each.flatMap(({ nodes }) => nodes),
        },
      ]
    : each
}

function parseHosts(text: string): string[] {
  const hosts = text.split(/[\s,]+/).filter(host => host !== '')
  for (const host of hosts) {
    const fault = hostFault(host) ?? (/^(\*\.)?[\w:[][\w.:\]-]*$/.test(host) ? null : 'is not a host')
    if (fault !== null) throw new FatalError(`${JSON.stringify(host)} ${fault}`)
  }
  return hosts.map(host => plainHost(host).toLowerCase())
}

function days(text: string): number {
  const count = wholeNumber(text)
  if (count >= 1 && count <= 3_650) return count
  throw new InvalidArgumentError('1 to 3650 days are expected.')
}
