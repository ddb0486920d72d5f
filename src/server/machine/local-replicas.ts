import { join } from 'node:path'
import { nodeDisk } from '../../shared/io/node-disk.ts'
import { rowsThatWaitFor } from '../../shared/metadata/commands/partitions-of-broker.ts'
import { readCopy } from '../../storage-node/node/copy/copy-file.ts'
import { isNewer, type StorageCopy } from '../offline/newest-copy.ts'
import type { ReplicasOn } from './node-changes.ts'

/**
 * Counts replicas by the newest copy of the metadata in these folders of storage nodes. No controller can be asked: it
 * may be the metadata node of this very server. A broker that was removed holds none.
 */
export async function readReplicas(folders: readonly string[]): Promise<ReplicasOn> {
  let newest: Omit<StorageCopy, 'path'> | null = null
  for (const folder of new Set(folders)) {
    // The copy of a failed disk cannot be read, and those of the other nodes know its replicas too.
    const copy = await readCopy(nodeDisk, join(folder, 'metadata-copy'), async () => {}).catch(() => null)
    if (copy !== null && (newest === null || isNewer(copy.head, newest.head))) newest = copy
  }
  const image = newest?.image
  return brokerId =>
    image?.broker(brokerId) === undefined
      ? 0
      : image.rowsWithReplicaOn(brokerId).length + rowsThatWaitFor(image, brokerId).length
}
