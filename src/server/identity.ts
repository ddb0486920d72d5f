import { join } from 'node:path'
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import type { Disk } from '../shared/io/disk.ts'
import type { Random } from '../shared/io/random.ts'

/** Owner of a data directory. The UUID is made once. A wiped directory gets another one, and counts as another node. */
export type Identity = {
  readonly kind: 'metadata' | 'storage'
  readonly nodeId: number
  readonly directoryUuid: string
}

export function openIdentity(
  disk: Disk,
  random: Random,
  folder: string,
  kind: Identity['kind'],
  nodeId: number,
): Identity {
  const path = join(folder, 'identity.json')
  disk.makeFolder(folder)
  if (!disk.exists(path)) {
    const identity: Identity = { kind, nodeId, directoryUuid: random.uuid() }
    disk.replaceFile(path, Buffer.from(`${JSON.stringify(identity)}\n`))
    return identity
  }

  const identity = readIdentity(disk, path)
  if (identity.kind === kind && identity.nodeId === nodeId) return identity
  throw new FatalError(
    `${folder}: is the data directory of ${identity.kind} node ${identity.nodeId}, this is ${kind} node ${nodeId}. ` +
      'Give each node its own with --data-dir.',
  )
}

export function readIdentity(disk: Disk, path: string): Identity {
  try {
    const identity = JSON.parse(disk.readFile(path).toString()) as Identity | null
    if (typeof identity?.directoryUuid !== 'string') throw new Error('it has no directoryUuid')
    return identity
  } catch (error) {
    throw new FatalError(
      `${path}: is not readable (${messageOf(error)}). It never changes, so any copy of this very file will do; do not make a new one.`,
    )
  }
}
