import { statfsSync } from 'node:fs'

/** Sizes in bytes. */
export type DiskSpace = {
  readonly diskBytesTotal: number
  readonly diskBytesFree: number
  readonly diskBytesUsed: number
}

/** Size and free space of the disk that a folder is on, as a storage node reports them. Space reserved for root is neither free nor used. */
export function diskSpace(folder: string): DiskSpace {
  return spaceIn(statfsSync(folder))
}

type Counts = {
  readonly blocks: number
  readonly bfree: number
  readonly bavail: number
  readonly bsize: number
  readonly frsize?: number
}

/** Blocks are counted in `frsize`. `bsize` is the best size of a transfer, which is 1 MiB under Docker Desktop. Older Nodes tell only that. */
export function spaceIn({ blocks, bfree, bavail, bsize, frsize }: Counts): DiskSpace {
  const unit = frsize || bsize
  return {
    diskBytesTotal: blocks * unit,
    diskBytesFree: bavail * unit,
    diskBytesUsed: (blocks - bfree) * unit,
  }
}
