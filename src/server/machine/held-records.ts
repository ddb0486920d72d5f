import { join } from 'node:path'
import { PieceReader } from '../../shared/base/piece-stream.ts'
import { nodeDisk } from '../../shared/io/node-disk.ts'
import type { StorageSlot } from './storage-slots.ts'

/** Far more than the head of a copy takes. */
const HEAD_BYTES = 4_096

/** Returns the cluster whose records a storage node of this server holds. Null: none does. */
export function clusterOfRecords(slots: readonly StorageSlot[]): string | null {
  return slots.map(({ folder }) => clusterOfStorageNode(folder)).find(id => id !== null) ?? null
}

/** Returns the cluster that the data directory of a storage node belongs to. Null: it has no metadata. */
export function clusterOfStorageNode(folder: string): string | null {
  try {
    const file = nodeDisk.open(join(folder, 'metadata-copy'), 'existing')
    try {
      const bytes = Buffer.alloc(HEAD_BYTES)
      const [part] = new PieceReader().take(bytes.subarray(0, file.read(bytes, 0)))
      return part?.kind === 'head' ? ((part.head as { clusterId?: string }).clusterId ?? null) : null
    } finally {
      file.close()
    }
  } catch {
    // The storage node reports a copy that it cannot read.
    return null
  }
}
