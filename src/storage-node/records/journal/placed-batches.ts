import { ByteReader, ByteWriter } from '../../../shared/base/bytes.ts'
import { BATCH_HEADER_BYTES, batchBytes } from '../../../shared/protocol/kafka/record-batch.ts'
import type { GrownSegment } from '../segments/grown-segments.ts'

/**
 * What the journal has of batches that were synced in their segment. Little-endian.
 *
 * ```
 * 0  u32  bytes of the JSON
 * 4       JSON: the segments of the log that have grown
 *         the header of each batch, 61 bytes
 * ```
 */
export type Placed = { readonly segments: readonly GrownSegment[]; readonly headers: readonly Buffer[] }

export function encodePlaced({ segments, headers }: Placed): Buffer {
  const writer = new ByteWriter()
  writer.text(JSON.stringify(segments))
  for (const header of headers) writer.bytes(header)
  return writer.finish()
}

export function decodePlaced(bytes: Buffer): Placed {
  const reader = new ByteReader(bytes)
  const segments = JSON.parse(reader.text()) as GrownSegment[]
  const headers: Buffer[] = []
  while (reader.remaining > 0) headers.push(reader.bytes(BATCH_HEADER_BYTES))
  return { segments, headers }
}

/** Returns the bytes of the batches that an entry stands for. */
export function placedBytes(entry: Buffer): number {
  let bytes = 0
  for (let at = 4 + entry.readUInt32LE(0); at < entry.length; at += BATCH_HEADER_BYTES)
    bytes += batchBytes(entry, at)
  return bytes
}
