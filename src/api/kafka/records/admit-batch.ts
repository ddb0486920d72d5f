import type { Topic } from '../../../metadata/topic.ts'
import { configNumber } from '../../../metadata/topic-config.ts'
import { CODECS, decompressed, recompressed } from '../../../protocol/kafka/compression.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import {
  BATCH_HEADER_BYTES,
  type BatchHeader,
  codecOf,
  headerOf,
} from '../../../protocol/kafka/record-batch.ts'
import { type BatchFault, type BatchLimits, checkBatch, stampTimes } from './batch-faults.ts'
import { needsRecords } from './record-faults.ts'

/** A batch as it is to be stored. `logAppendTimeMs`: the time of all its records if that is the leader's; else -1. */
export type Admitted = {
  readonly records: Buffer
  readonly header: BatchHeader
  readonly logAppendTimeMs: number
}

/** Judges a batch, and gives it its times and its topic's codec. Returns a promise only if other threads have to open or compress it. */
export function admitBatch(
  records: Buffer | null,
  limits: BatchLimits,
  config: Topic['config'],
): Admitted | BatchFault | Promise<Admitted | BatchFault> {
  if (records === null || records.length < BATCH_HEADER_BYTES)
    return checkBatch(records, limits) as BatchFault
  const given = codecOf(records)
  const wanted =
    (CODECS as Readonly<Record<string, number>>)[config['compression.type'] ?? 'producer'] ?? given
  if (wanted !== given || (given !== 0 && needsRecords(records, limits)))
    return reworked(records, wanted, limits, config)
  const header = checkBatch(records, limits)
  return 'errorCode' in header ? header : { records, header, logAppendTimeMs: stampTimes(records, limits) }
}

async function reworked(
  given: Buffer,
  codec: number,
  limits: BatchLimits,
  config: Topic['config'],
): Promise<Admitted | BatchFault> {
  // A batch that is too large to open stays as it came.
  const opened = given.length > limits.bytesMax ? null : await decompressed(given).catch(() => null)
  const verdict = checkBatch(given, limits, opened ?? given)
  if ('errorCode' in verdict) return verdict

  const levels = {
    gzip: configNumber(config, 'compression.gzip.level'),
    zstd: configNumber(config, 'compression.zstd.level'),
  }
  const records =
    opened === null || codec === codecOf(given) ? given : await recompressed(opened, codec, levels)
  if (records.length > limits.bytesMax)
    return {
      errorCode: KAFKA_ERRORS.MESSAGE_TOO_LARGE,
      message: `the batch has ${records.length} bytes with compression.type=${config['compression.type']}; max.message.bytes of the topic is ${limits.bytesMax}`,
    }
  const logAppendTimeMs = stampTimes(records, limits)
  return { records, header: headerOf(records), logAppendTimeMs }
}
