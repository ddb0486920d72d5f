import { crc32 } from 'node:zlib'
import type { OffsetRange, SegmentRef } from '../../shared/metadata/tier.ts'
import type { EpochStart } from '../records/leader-epochs.ts'
import type { Aborted } from '../records/producers/transactions.ts'

/** `records`: those that consumers get. `latest`: the time from which their retention counts; batches without a timestamp count from their upload. */
export type Span = OffsetRange & {
  readonly bytes: number
  readonly records: number
  readonly maxTimestamp: number
  readonly latest: number
}

/** Bytes of an object. Unlike the checksum of a batch, `crc` covers its offset and its leader epoch too. */
export type Part = { readonly position: number; readonly bytes: number; readonly crc: number }

/** Whole batches. The first of a segment may begin with records that are deleted. */
export type Chunk = Span & Part

/** The segments from the number `firstNumber` up to `ref`, whose footer lists the others. */
export type ListEntry = Span & { readonly firstNumber: number; readonly ref: SegmentRef }

/**
 * A remote segment is one object:
 *
 * ```
 *  chunks of batches | producers (packed-producers.ts) | footer: JSON, u32 its bytes, u32 its CRC-32, "DMQT"
 * ```
 */
export type Footer = {
  readonly format: typeof FOOTER_FORMAT
  readonly key: string
  readonly span: Span
  readonly logStart: number
  /** All since the log start, so that one footer is enough to compare a log with the bucket, or to begin a new one. */
  readonly epochs: readonly EpochStart[]
  readonly chunks: readonly Chunk[]
  /** Those with records in the segment, wherever their markers lie. */
  readonly aborted: readonly Aborted[]
  /** As of the segment's end. */
  readonly producers: Part
  /** The segments before this one that had not expired. */
  readonly earlier: readonly ListEntry[]
}

export const FOOTER_FORMAT = 1
export const TRAILER_BYTES = 12
const MAGIC = 'DMQT'

export function encodeFooter(footer: Footer): Buffer {
  const json = Buffer.from(JSON.stringify(footer))
  const trailer = Buffer.alloc(TRAILER_BYTES)
  trailer.writeUInt32LE(json.length, 0)
  trailer.writeUInt32LE(crc32(json), 4)
  trailer.write(MAGIC, 8, 'latin1')
  return Buffer.concat([json, trailer])
}

/** Returns the size of the footer that ends with these bytes; null: they are not the end of one. */
export function footerBytesBy(end: Buffer): number | null {
  const at = end.length - TRAILER_BYTES
  return at < 0 || end.toString('latin1', at + 8) !== MAGIC ? null : end.readUInt32LE(at) + TRAILER_BYTES
}

/** Null: it is damaged. */
export function decodeFooter(bytes: Buffer): Footer | null {
  if (footerBytesBy(bytes) !== bytes.length) return null
  const json = bytes.subarray(0, -TRAILER_BYTES)
  return crc32(json) === bytes.readUInt32LE(json.length + 4) ? JSON.parse(json.toString()) : null
}

/** Returns one span for several that follow each other; an empty one at `from` if there are none. */
export function joined(from: number, spans: readonly Span[]): Span {
  return spans.reduce(
    (all, one) => ({
      from,
      to: one.to,
      bytes: all.bytes + one.bytes,
      records: all.records + one.records,
      maxTimestamp: Math.max(all.maxTimestamp, one.maxTimestamp),
      latest: Math.max(all.latest, one.latest),
    }),
    { from, to: from, bytes: 0, records: 0, maxTimestamp: -1, latest: -1 },
  )
}
