import { join } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import type { Log } from '../../metadata-node/raft-log/raft-log.ts'
import { SegmentedLog } from '../../metadata-node/raft-log/segmented-log.ts'
import type { Disk } from '../../shared/io/disk.ts'
import { LockFile } from '../../shared/io/lock-file.ts'
import type { Identity } from '../identity.ts'
import { logStore } from '../metadata/log-store.ts'

export type StoppedNode = { readonly identity: Identity; readonly log: Log }

/** Place of a stopped node: its data directory, and its log as the option `log.store` says. */
export type Place = { readonly folder: string; readonly logStore: string }

/** Opens what a stopped metadata node left on disk, for `work`. The node must not run: the log has one user. */
export async function withStoppedNode<T>(
  disk: Disk,
  { folder, logStore: store }: Place,
  work: (node: StoppedNode) => Promise<T>,
): Promise<T> {
  const identity = identityIn(disk, folder)
  if (identity.kind !== 'metadata')
    throw new FatalError(`${folder}: is the data directory of ${identity.kind} node ${identity.nodeId}`)

  const lock = LockFile.acquire(disk, folder)
  try {
    const { nodeId, directoryUuid } = identity
    const owner = `metadata-${nodeId} ${directoryUuid}`
    const openLog = logStore(store, folder, directoryUuid)
    const log = await (openLog?.() ?? SegmentedLog.open({ disk, folder: join(folder, 'raft'), owner }))

    try {
      return await work({ identity, log })
    } finally {
      await log.close()
    }
  } finally {
    lock.release()
  }
}

/** Reads whose data directory this is. Throws FatalError if the folder is none. */
export function identityIn(disk: Disk, folder: string): Identity {
  const path = join(folder, 'identity.json')
  if (disk.exists(path)) return JSON.parse(disk.readFile(path).toString()) as Identity
  throw new FatalError(`${folder}: is not the data directory of a node (no identity.json)`)
}
