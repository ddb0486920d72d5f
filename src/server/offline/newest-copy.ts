import { FatalError, messageOf } from 'dmq-wire/base/errors'
import type { Disk } from '../../shared/io/disk.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { readCopy } from '../../storage-node/node/copy/copy-file.ts'
import type { ImageHead } from '../../storage-node/node/copy/metadata-copy.ts'

/** The metadata as a storage node has it, in the file `metadata-copy` of its data directory. */
export type StorageCopy = { readonly path: string; readonly head: ImageHead; readonly image: Image }

/**
 * Returns the newest of these copies; null: none is given. Each copy holds what was committed, and nothing else. Throws FatalError if one
 * cannot be read, or is of another cluster than the others.
 */
export async function newestCopy(disk: Disk, paths: readonly string[]): Promise<StorageCopy | null> {
  let newest: StorageCopy | null = null
  for (const path of paths) {
    const copy = await read(disk, path)
    if (newest !== null && copy.head.clusterId !== newest.head.clusterId)
      throw new FatalError(
        `${path}: is of cluster ${copy.head.clusterId}, and ${newest.path} of ${newest.head.clusterId}`,
      )
    if (newest === null || isNewer(copy.head, newest.head)) newest = copy
  }
  return newest
}

async function read(disk: Disk, path: string): Promise<StorageCopy> {
  try {
    return { path, ...(await readCopy(disk, path, async () => {})) }
  } catch (error) {
    throw new FatalError(
      `${path}: is not the copy of the metadata that a storage node keeps as metadata-copy in its data directory (${messageOf(error)})`,
    )
  }
}

export function isNewer(one: ImageHead, other: ImageHead): boolean {
  if (one.recoveryEpoch !== other.recoveryEpoch) return one.recoveryEpoch > other.recoveryEpoch
  return one.version > other.version
}
