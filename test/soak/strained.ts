// Loaded into a storage node with `--import`. Its segments are on a slow disk, and it compacts all the time.
import { setTimeout as pause } from 'node:timers/promises'
import { nodeAsyncDisk } from '../../src/shared/io/node-async-disk.ts'
import { BROKER_LIMITS } from '../../src/storage-node/broker/limits.ts'
import { bytesOf } from '../../src/storage-node/records/segments/segment-file.ts'

const BYTES_PER_MS = 10_000

Object.assign(BROKER_LIMITS, { compactEveryMs: 1_000, repeatedMs: 0 })

const { open } = nodeAsyncDisk
nodeAsyncDisk.open = async (path, mode) => {
  const file = await open(path, mode)
  if (!path.endsWith('.log')) return file

  const { write } = file
  file.write = async (bytes, position) => {
    await pause(bytesOf([bytes].flat()) / BYTES_PER_MS)
    return write.call(file, bytes, position)
  }
  return file
}
