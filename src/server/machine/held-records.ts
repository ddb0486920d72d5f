import { join } from 'node:path'
import { PieceReader } from '../../base/piece-stream.ts'
import { nodeDisk } from '../../io/node-disk.ts'
import type { StorageSlot } from './storage-slots.ts'

/** Far more than the head of a copy takes. */
const HEAD_BYTES = 4_096

/** Returns the cluster whose records a storage node of this server holds. Null: none does. */
export function clusterOfRecords(slots: readonly StorageSlot[]): string | null {
  return (
    slots.map(({ folder }) => clusterOfCopy(join(folder, 'metadata-copy'))).find(id => id !== null) ?? null
  )
}

function clusterOfCopy(path: string): string | null {
  try {
    const file = nodeDisk.open(path, 'existing')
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
