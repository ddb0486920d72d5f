// A node writes some small files when it starts. If another program has filled its disk, it could not start to delete anything. So it keeps
// a file that it gives up then.

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import type { Disk } from '../shared/io/disk.ts'

const BYTES = 4 * 1024 * 1024
/** It is made only where it takes no space that matters. */
const FREE_BYTES_MIN = 16 * BYTES

const pathIn = (folder: string): string => join(folder, 'ballast')

/** To be called before anything is written. */
export function dropBallastIfFull(disk: Disk, folder: string): void {
  if (disk.exists(pathIn(folder)) && disk.freeBytes(folder) < BYTES) disk.remove(pathIn(folder))
}

/** Its bytes are random, since a file system may compress them. */
export function keepBallast(disk: Disk, folder: string): void {
  if (!disk.exists(pathIn(folder)) && disk.freeBytes(folder) >= FREE_BYTES_MIN)
    disk.replaceFile(pathIn(folder), randomBytes(BYTES))
}
