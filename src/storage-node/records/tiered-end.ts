import type { EpochStart } from './leader-epochs.ts'

/** All that a log needs to go on behind records that are only in the bucket. No transaction is open there. */
export type TieredEnd = {
  readonly logStart: number
  readonly end: number
  readonly epochs: readonly EpochStart[]
  /** {@link packProducers} */
  readonly producers: Buffer
}

/** A line of JSON, and then the producers. */
export function encodeTieredEnd({ producers, ...rest }: TieredEnd): Buffer {
  return Buffer.concat([Buffer.from(`${JSON.stringify(rest)}\n`), producers])
}

export function decodeTieredEnd(bytes: Buffer): TieredEnd {
  const at = bytes.indexOf('\n')
  return { ...JSON.parse(bytes.toString('utf8', 0, at)), producers: bytes.subarray(at + 1) }
}
