import { statSync } from 'node:fs'
import { type Command, Option } from 'commander'
import { printableValue } from 'dmq-wire/base/printable'
import { withHome } from 'dmq-wire/io/text-file'
import { wholeNumber } from '../clients/cli/arguments.ts'
import { printJson, printText } from '../clients/cli/output.ts'
import { isTyped } from '../clients/cli/session.ts'
import { nodeDisk } from '../shared/io/node-disk.ts'
import { nodeWorld } from '../shared/io/node-world.ts'
import { cert } from './certificates/cert-command.ts'
import { makeIgnoredFolder } from './git-ignore.ts'
import { keepHeapTight, startObjectsYoung } from './heap-flags.ts'
import { untilResolves } from './listening.ts'
import { server } from './machine/server-command.ts'
import type { NodeSetup } from './node-setup.ts'
import { addNodeOptions, nodeSources } from './options/node-flags.ts'
import type { Options } from './options/options.ts'
import { OPTIONS } from './options/options.ts'
import { readOptions } from './options/read-options.ts'
import { refuseSecretFlag } from './options/secret-flags.ts'
import { die, type Server, stopOnSignals } from './process.ts'
import { up } from './up/up.ts'

/** Commands that run until they are stopped, and write a log. */
export const NODE_COMMANDS: readonly string[] = ['metadata', 'storage', 'server']

/** Adds the commands that run nodes, or read what a node left on disk. Their code is loaded only when they run, so that the CLI starts faster. */
export function addServerCommands(program: Command): void {
  up(program)
  server(program)
  cert(program)

  node(program, 'metadata', 'run one metadata node', async options => {
    const { startMetadataServer } = await import('./metadata/metadata-server.ts')
    const { setUpNode } = await import('./node-setup.ts')
    keepHeapTight()
    const setup = setUpNode('metadata', options, nodeWorld)
    await prepareAddress(options, setup)
    return startMetadataServer(options, setup, {
      ...nodeWorld,
      fatal: die,
    })
  })

  node(program, 'storage', 'run one storage node', async options => {
    const { startStorageServer } = await import('./storage/storage-server.ts')
    const { setUpNode } = await import('./node-setup.ts')
    keepHeapTight()
    startObjectsYoung()
    const { ThreadedRewriter } = await import('./storage/threaded-rewriter.ts')
    const setup = setUpNode('storage', options, nodeWorld)
    await prepareAddress(options, setup)
    const { watchSaturation } = await import('./storage/saturation.ts')
    watchSaturation({ clock: nodeWorld.clock, log: setup.log })
    const { saveMemoryNearLimit } = await import('./storage/memory-limit.ts')
    const { defaultMemoryBytes } = await import('./storage/memory-budgets.ts')
    saveMemoryNearLimit(nodeWorld.clock, options.memoryBytes ?? defaultMemoryBytes())
    const { collectBuffersYoung } = await import('./storage/dead-buffers.ts')
    collectBuffersYoung(nodeWorld.clock)
    return startStorageServer(options, setup, { ...nodeWorld, fatal: die, rewriter: new ThreadedRewriter() })
  })

  const log = program.command('log').description('look into the logs of stopped nodes')
  withLogStore(log.command('dump'))
    .argument(
      '<folder>',
      'the data directory of the node, or a file with an object of tiered storage',
      withHome,
    )
    .description(
      'print the Raft log of a stopped metadata node, or the partition logs of a storage node, as JSON lines',
    )
    .option('--partition <partition>', 'of a storage node: print only this partition, such as orders-0')
    .option('--records', 'of a storage node: also print keys, values and headers')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq log dump .dmq/metadata-1\n  dmq log dump .dmq/storage-101 --partition orders-0 --records',
    )
    .action(dump)

  recovery(program)
  cloning(program)
}

async function prepareAddress({ host, tlsDir }: Options, setup: NodeSetup): Promise<void> {
  const { claimAddress } = await import('./former-address.ts')
  const { endCloning } = await import('./offline/cloned-nodes.ts')
  endCloning(setup.folder)
  await untilResolves(host ?? setup.self.host, setup.log)
  await claimAddress(setup, tlsDir)
}

type DumpFlags = { readonly logStore: string; readonly partition?: string; readonly records?: boolean }

async function dump(folder: string, flags: DumpFlags): Promise<void> {
  const { logStore, partition, records } = flags
  const { identityIn } = await import('./offline/stopped-node.ts')
  const tell = (line: object): void => printJson(JSON.stringify(line))
  if (statSync(folder, { throwIfNoEntry: false })?.isFile()) {
    const { dumpObject } = await import('./offline/object-dump.ts')
    return dumpObject(nodeDisk, { path: folder, withRecords: records === true }, tell)
  }
  if (identityIn(nodeDisk, folder).kind === 'metadata') {
    const { dumpLog } = await import('./offline/log-dump.ts')
    return dumpLog(nodeDisk, { folder, logStore }, tell)
  }
  const { dumpRecords } = await import('./offline/records-dump.ts')
  const { nodeAsyncDisk } = await import('../shared/io/node-async-disk.ts')
  const what = { folder, partition: partition ?? null, withRecords: records === true }
  await dumpRecords({ disk: nodeDisk, asyncDisk: nodeAsyncDisk }, what, tell)
}

type RecoveryFlags = {
  readonly logStore: string
  readonly copy: readonly string[]
  readonly withoutCopies?: boolean
  readonly nodeId?: number
  readonly yes?: boolean
  readonly json?: boolean
}

function recovery(program: Command): void {
  const several = (path: string, before: readonly string[]): string[] => [...before, withHome(path)]
  withLogStore(program.command('recover'))
    .argument('<folder>', 'the data directory of the voter', withHome)
    .description(
      'restart the quorum from one stopped voter, after its majority is lost permanently; previews the effect first',
    )
    .option('--copy <file>', 'metadata-copy of a storage node; may be given several times', several, [])
    .option('--without-copies', 'forget what only storage nodes know: they stop serving its records')
    .option(
      '--node-id <id>',
      'the node, where its folder is empty and a copy is all that there is',
      wholeNumber,
    )
    .option('--yes', 'do it')
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nExample:\n  dmq recover .dmq/metadata-1\n  dmq recover .dmq/metadata-1 --copy .dmq/storage-101/metadata-copy --copy .dmq/storage-102/metadata-copy --yes',
    )
    .action(async (folder: string, flags: RecoveryFlags) => {
      const { recover } = await import('./offline/recover.ts')
      const { recoveryText } = await import('./offline/recovery-text.ts')
      const { giveToOwner } = await import('./offline/folder-owner.ts')

      const { logStore, copy: copies, withoutCopies = false, nodeId = null, yes, json } = flags
      const place = { folder, logStore }
      const options = { copies, withoutCopies, nodeId, dryRun: yes !== true }
      const recovering = recover(nodeDisk, nodeWorld.random, place, options)
      const recovery = await recovering.finally(() => giveToOwner(folder))

      if (json === true) printJson(JSON.stringify(recovery, null, 2))
      else printText(recoveryText(printableValue(recovery)))
    })
}

type CloneFlags = {
  readonly name: string
  readonly fromVoter: number
  readonly logStore: string
  readonly toBucketEnd?: boolean
  readonly yes?: boolean
  readonly json?: boolean
}

function cloning(program: Command): void {
  withLogStore(program.command('clone'))
    .argument('<folders...>', 'the copied data directories on this machine, of a server or of single nodes')
    .description(
      'turn stopped copies of the volumes of a cluster into a separate cluster, with an id of its own',
    )
    .requiredOption('--name <name>', 'any name for the new cluster; give the same on every machine')
    .option(
      '--from-voter <id>',
      'the voter whose metadata the new cluster begins with; give the same on every machine',
      wholeNumber,
      1,
    )
    .option(
      '--to-bucket-end',
      'tiered topics go on where the bucket ends, although everything else is of the snapshot',
    )
    .option('--yes', 'do it; without this, only show what would be done')
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nExample, on each machine that has a copy:\n  dmq clone /var/lib/dmq --name drill --yes',
    )
    .action(async (folders: readonly string[], { yes, json, ...flags }: CloneFlags) => {
      const { clone, cloneText } = await import('./offline/clone.ts')
      const result = await clone(folders.map(withHome), { ...flags, dryRun: yes !== true })
      if (json === true) printJson(JSON.stringify(result, null, 2))
      else printText(cloneText(printableValue(result)))
    })
}

function withLogStore(command: Command): Command {
  const option = new Option('--log-store <store>', 'where the Raft log is, if not in segments')
    .default('segments')
    .env(OPTIONS.logStore.env)
  return command.addOption(option).hook('preAction', () => {
    if (isTyped(command, 'logStore')) refuseSecretFlag(OPTIONS.logStore, command.opts().logStore)
  })
}

function node(
  program: Command,
  name: string,
  description: string,
  start: (options: Options) => Promise<Server>,
): void {
  const command = addNodeOptions(program.command(name).description(description))
  command
    .addHelpText(
      'after',
      `\nExample:\n  dmq ${name} --node-id ${name === 'metadata' ? 1 : 101} --services services.json --cluster-key-file cluster.key`,
    )
    .action(async () => {
      const { options, warnings } = readOptions(nodeSources(command))
      for (const warning of warnings) printText(`dmq: ${warning}`, process.stderr)
      if (options.dataDir === null) makeIgnoredFolder('.dmq', ['*'])
      stopOnSignals(await start(options))
    })
}
