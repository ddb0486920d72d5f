import { type Command, InvalidArgumentError, Option } from 'commander'
import { wholeNumber } from '../../clients/cli/arguments.ts'
import { addNodeOptions, nodeSources } from '../options/node-flags.ts'

export type ServerFlags = {
  readonly voters?: string
  readonly name?: string
  readonly id?: number
  readonly advertise?: string
  readonly advertiseStep?: number
  readonly storageNodes?: number
  readonly storageDirs?: string
  readonly healthPort?: number
  readonly metadataPort: number
  readonly storagePort: number
  readonly outsidePort: number
}

/** Options of single nodes that a server derives. */
const DERIVED = ['services', 'node-id', 'port', 'cluster-size', 'host-id', 'held-cluster-id', 'paired-voter']

/** Adds `dmq server`: the nodes of one machine, with their ids and addresses derived from a few names. */
export function server(program: Command): void {
  const option = (flags: string, purpose: string): Option =>
    new Option(flags, purpose).env(
      `DMQ_${/[\w-]+/.exec(flags.slice(2))![0].toUpperCase().replaceAll('-', '_')}`,
    )
  const port = (flag: string, purpose: string, value: number): Option =>
    new Option(`--${flag} <port>`, purpose).argParser(wholeNumber).default(value)

  const command = program
    .command('server')
    .description('run the nodes of this machine: its storage nodes, and a metadata node if it is a voter')
    .addOption(
      option(
        '--voters <names>',
        'the servers that vote, in the same order everywhere (default: this one is alone)',
      ),
    )
    .addOption(option('--name <name>', 'the name at which others reach this server (default: its host name)'))
    .addOption(
      option('--id <n>', 'of a server that is not a voter (default: from the number in its name)').argParser(
        wholeNumber,
      ),
    )
    .addOption(
      option(
        '--advertise <host:port>',
        'a second address for Kafka clients, which must lead to --outside-port',
      ),
    )
    .addOption(
      option(
        '--advertise-step <n>',
        'each server after the first adds this to the port of --advertise, so that all can have the same options (default: 0)',
      ).argParser(wholeNumber),
    )
    .addOption(
      option(
        '--storage-nodes <n>',
        'how many storage nodes to run; each uses about two cores, shares --memory, and adds 10 to the ports of the one before (default: 1)',
      ).argParser(wholeNumber),
    )
    .addOption(
      option(
        '--storage-dirs <directories>',
        'one storage node in each, with commas; - stands for one that was taken away (default: all in --data-dir)',
      ),
    )
    .addOption(
      option(
        '--health-port <port>',
        'answer /health/live, ready and in-sync for all nodes of this server together',
      ).argParser(portNumber),
    )
    .addOption(port('metadata-port', 'REST port of the metadata nodes', 9091))
    .addOption(port('storage-port', 'REST port of the storage nodes', 8081))
    .addOption(port('outside-port', 'port for the clients of --advertise', 9093))
  addNodeOptions(command, DERIVED)
    .addHelpText(
      'after',
      '\nExamples:\n  dmq server --data-dir /var/lib/dmq\n  dmq server --data-dir /var/lib/dmq --voters host1,host2,host3 --tls-dir /etc/dmq/tls\n  dmq server --data-dir /var/lib/dmq --storage-dirs /mnt/a/dmq,/mnt/b/dmq',
    )
    .action(async (flags: ServerFlags) => {
      const { runServer } = await import('./run-server.ts')
      await runServer(flags, nodeSources(command))
    })
}

function portNumber(text: string): number {
  const port = wholeNumber(text)
  if (port >= 1 && port <= 65_535) return port
  throw new InvalidArgumentError('A port from 1 to 65535 is expected.')
}
