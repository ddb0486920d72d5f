import type { AsyncDisk, AsyncFile } from '../../shared/io/async-disk.ts'

const SECTOR_BYTES = 4_096

/** Reads a whole file, with 0xFF in the place of each sector that the disk cannot read. Zeros would say that nothing was ever written there. */
export async function readReadable(disk: AsyncDisk, path: string): Promise<Buffer> {
  const whole = await disk.readFile(path).catch(unreadable)
  if (whole !== null) return whole

  const file = await disk.open(path, 'existing')
  try {
    const bytes = Buffer.allocUnsafe(await file.size())
    await readSectors(file, bytes, 0)
    return bytes
  } finally {
    await file.close()
  }
}

/** Reads a part of a file in the same way. Resolves with the number of bytes in `target` that count. */
export async function readAroundErrors(file: AsyncFile, target: Buffer, position: number): Promise<number> {
  const count = await file.read(target, position).catch(unreadable)
  if (count === null) await readSectors(file, target, position)
  return count ?? target.length
}

async function readSectors(file: AsyncFile, target: Buffer, position: number): Promise<void> {
  target.fill(0xff)
  for (let at = 0; at < target.length;) {
    const end = at + SECTOR_BYTES - ((position + at) % SECTOR_BYTES)
    await file.read(target.subarray(at, end), position + at).catch(unreadable)
    at = end
  }
}

function unreadable(error: NodeJS.ErrnoException): null {
  if (error.code !== 'EIO') throw error
  return null
}
