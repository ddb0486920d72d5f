import { crc32 } from 'node:zlib'
import { FatalError } from 'dmq-wire/base/errors'
import type { Disk, DiskFile } from '../../shared/io/disk.ts'
import { batchBytes } from '../../shared/protocol/kafka/record-batch.ts'
import {
  decodeFooter,
  FOOTER_FORMAT,
  type Footer,
  footerBytesBy,
  TRAILER_BYTES,
} from '../../storage-node/tiers/footer.ts'
import { batchLine } from './records-dump.ts'

/** Calls `tell` for the footer of an object of tiered storage, and then for each batch. */
export async function dumpObject(
  disk: Disk,
  { path, withRecords }: { readonly path: string; readonly withRecords: boolean },
  tell: (line: object) => void,
): Promise<void> {
  const file = disk.open(path, 'existing')
  try {
    const footer = footerOf(file)
    if (footer?.format !== FOOTER_FORMAT)
      throw new FatalError(
        `${path}: does not end with the footer of a remote segment that this release knows. Expected a whole object from the bucket of tiered storage, or the data directory of a node`,
      )
    tell({ path, footer })
    for (const { position, bytes, crc, from, to } of footer.chunks) {
      const chunk = partOf(file, position, bytes)
      if (crc32(chunk) !== crc) {
        tell({
          path,
          position,
          damaged: `the checksum of the chunk with offsets ${from} to ${to - 1} is wrong`,
        })
        continue
      }
      for (let at = 0; at < bytes; at += batchBytes(chunk, at)) {
        const batch = chunk.subarray(at, at + batchBytes(chunk, at))
        tell(await batchLine({ path, position: position + at, batch }, withRecords))
      }
    }
  } finally {
    file.close()
  }
}

function footerOf(file: DiskFile): Footer | null {
  const last = (bytes: number): Buffer =>
    partOf(file, Math.max(0, file.size - bytes), Math.min(bytes, file.size))
  return decodeFooter(last(footerBytesBy(last(TRAILER_BYTES)) ?? 0))
}

function partOf(file: DiskFile, position: number, bytes: number): Buffer {
  const part = Buffer.alloc(bytes)
  return part.subarray(0, file.read(part, position))
}
