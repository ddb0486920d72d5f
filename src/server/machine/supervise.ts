import type { ChildProcess } from 'node:child_process'
import { access } from 'node:fs/promises'
import { dirname } from 'node:path'
import { messageOf } from 'dmq-wire/base/errors'
import { printText } from '../../clients/cli/output.ts'
import { nodeClock } from '../../shared/io/node-clock.ts'
import { nodeDisk } from '../../shared/io/node-disk.ts'
import { type Child, stopTogether } from '../children.ts'
import type { Log } from '../log/logger.ts'
import { LEFT_BEHIND, SERVES } from '../process.ts'
import { Restarts } from './restarts.ts'
import type { StorageSlot } from './storage-slots.ts'

type Parts = {
  readonly log: Log
  /** Null: this server is no voter. */
  readonly metadata: { readonly folder: string; readonly spawn: () => ChildProcess } | null
  readonly spawnStorage: (slot: StorageSlot) => ChildProcess
}

type Node = Child & { readonly slot?: StorageSlot }

/** Runs the nodes of a server. It ends with its metadata node, or with the last of its storage nodes: its own supervisor starts all again. */
export function supervise(slots: readonly StorageSlot[], { log, metadata, spawnStorage }: Parts): void {
  const end = (what: string, how: string): void => {
    printText(`dmq: ${what} has ended (${how}), so this server ends`, process.stderr)
    children.fail()
  }
  const startMetadata = (): void => children.add(() => ({ kind: 'metadata', process: metadata!.spawn() }))
  // The storage nodes go on: this disk may have the last copies of partitions.
  const startEmpty = (): void => {
    try {
      const folder = setAside(metadata!.folder, new Date())
      const text = `the cluster has gone on without the data directory of this metadata node. It is kept as ${folder}, and the node joins with an empty one`
      log('warn', 'node.replaced', text, { folder })
      startMetadata()
    } catch (error) {
      end(
        'the metadata node',
        `its data directory was replaced, and cannot be moved aside: ${messageOf(error)}`,
      )
    }
  }
  const children = stopTogether<Node>([], ({ slot, process: { exitCode } }, how) => {
    if (slot !== undefined) restarts.ended(slot, how)
    else if (exitCode === LEFT_BEHIND) startEmpty()
    else end('the metadata node', how)
    return false
  })
  const restarts = new Restarts(slots, {
    clock: nodeClock,
    log,
    giveUp: ({ id }, how) =>
      end(slots.length === 1 ? 'the storage node' : `the last storage node, ${id},`, how),
    async start(slot) {
      // The node would make the directory of a disk that is not mounted, and fill the disk beneath.
      await access(slot.disk)
      children.add(() => {
        const child = spawnStorage(slot).on('message', message => message === SERVES && restarts.serves(slot))
        return { kind: 'storage', slot, process: child }
      })
    },
  })

  if (metadata !== null) startMetadata()
  for (const slot of slots) restarts.start(slot)
  for (const signal of ['SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const)
    process.on(signal, () => {
      for (const node of children.running) node.process.kill('SIGUSR2')
    })
}

/** Renames the folder of a metadata node that the cluster has left behind. Returns its new path. */
function setAside(folder: string, now: Date): string {
  const kept = `${folder}.replaced-${now.toISOString().replaceAll(/[-:.]/g, '')}`
  nodeDisk.rename(folder, kept)
  nodeDisk.syncFolder(dirname(folder))
  return kept
}
