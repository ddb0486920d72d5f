import { randomUUID } from 'node:crypto'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { AsyncFile } from './async-disk.ts'
import { nodeAsyncDisk } from './node-async-disk.ts'

/** Opens a file in TMPDIR and removes its name at once, so that not even a killed process leaves it behind. */
export async function temporaryFile(): Promise<AsyncFile> {
  const path = join(tmpdir(), `dmq-${randomUUID()}`)
  const file = await nodeAsyncDisk.open(path, 'create')
  await nodeAsyncDisk.remove(path)
  return file
}
