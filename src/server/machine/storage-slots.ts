import { join, resolve } from 'node:path'
import { counted } from 'dmq-wire/base/counted'
import { FatalError } from 'dmq-wire/base/errors'
import { withHome } from 'dmq-wire/io/text-file'
import { checkedNodeCount, storageIdOf } from './place.ts'
import type { ServerFlags } from './server-command.ts'

/** One storage node of a server. */
export type StorageSlot = {
  /** Its place among the nodes of the server, from 0. */
  readonly index: number
  readonly id: number
  /** Added to every port of the first node. */
  readonly portShift: number
  /** The directory that the operator has named for it. */
  readonly disk: string
  /** The data directory of the node, inside `disk`. */
  readonly folder: string
}

/** The default ports 9091, 9092 and 9093 follow each other, so a step of one would not do. */
const PORT_STEP = 10
/** Stands in `--storage-dirs` for a disk that was taken away, so that those behind it keep their ids. */
const GAP = '-'

/** Derives the storage nodes of a server from its flags. Throws {@link FatalError}. */
export function storageSlots(
  { storageNodes, storageDirs = '' }: Pick<ServerFlags, 'storageNodes' | 'storageDirs'>,
  serverId: number,
  dataDir: string,
): StorageSlot[] {
  const slot = (index: number, disk: string, name: string): StorageSlot => ({
    index,
    id: storageIdOf(serverId, index),
    portShift: index * PORT_STEP,
    disk,
    folder: join(disk, name),
  })
  if (storageDirs.trim() === '')
    return Array.from({ length: checkedNodeCount(storageNodes ?? 1) }, (_, i) =>
      slot(i, dataDir, i === 0 ? 'storage' : `storage-${i + 1}`),
    )

  const slots = parseDisks(storageDirs).flatMap((disk, i) =>
    disk === null ? [] : [slot(i, disk, 'storage')],
  )
  if (storageNodes !== undefined && storageNodes !== slots.length)
    throw new FatalError(
      `--storage-nodes is ${storageNodes}, and --storage-dirs names ${counted(slots.length, 'directory', 'directories')}. Each gets one node: leave --storage-nodes out`,
    )
  return slots
}

function parseDisks(text: string): (string | null)[] {
  const names = text.split(',').map(name => name.trim())
  if (names.includes('') || names.every(name => name === GAP))
    throw new FatalError(
      `--storage-dirs is ${JSON.stringify(text)}; directories with commas between them are expected, and ${GAP} in the place of one that was taken away`,
    )
  checkedNodeCount(names.length)
  const disks = names.map(name => (name === GAP ? null : resolve(withHome(name))))
  const twice = disks.find((disk, i) => disk !== null && disks.indexOf(disk) !== i)
  if (twice !== undefined)
    throw new FatalError(`--storage-dirs names ${twice} twice. Give each node a directory of its own`)
  return disks
}
