// Loaded into a storage node with `--import`. Its segments are on a slow disk, and it compacts all the time.
import { setTimeout as pause } from 'node:timers/promises'
import { BROKER_LIMITS } from '../src/broker/limits.ts'
import { nodeAsyncDisk } from '../src/io/node-async-disk.ts'

const BYTES_PER_MS = 10_000

Object.assign(BROKER_LIMITS, { compactEveryMs: 1_000, repeatedMs: 0 })

const { open } = nodeAsyncDisk
nodeAsyncDisk.open = async (path, mode) => {
  const file = await open(path, mode)
  if (!path.endsWith('.log')) return file

  const { writeDurably } = file
  file.writeDurably = async (bytes, position) => {
    await pause(bytes.length / BYTES_PER_MS)
    return writeDurably.call(file, bytes, position)
  }
  return file
}
