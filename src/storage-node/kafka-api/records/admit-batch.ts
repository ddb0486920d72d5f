import { Semaphore } from 'dmq-wire/base/semaphore'
import type { Clock } from '../../../shared/io/clock.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import type { Turn } from '../../../shared/protocol/kafka/batch-content.ts'
import { CODECS, decompressed, recompressed } from '../../../shared/protocol/kafka/compression.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { type BatchHeader, codecOf, headerOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { renumbered } from '../../../shared/protocol/kafka/records.ts'
import { type BatchFault, type BatchLimits, checkHeader, stampTimes } from './batch-faults.ts'
import { newestOfPlainBatch } from './plain-batch.ts'
import { needsRecords, RecordCheck } from './record-faults.ts'

/** A batch as it is to be stored. `logAppendTimeMs`: the time of all its records if that is the leader's; else -1. */
export type Admitted = {
  readonly records: Buffer
  readonly header: BatchHeader
  readonly logAppendTimeMs: number
  /** To be called in the turn in which the batch is appended. If more must be stored, it resolves with whether all is committed. */
  readonly onAppend?: (baseOffset: number) => Promise<boolean> | null
}

/** `turn`: shared by all batches of a request. */
export type Admission = {
  readonly limits: BatchLimits
  readonly config: Topic['config']
  readonly turn: Turn
  readonly clock: Pick<Clock, 'afterPending'>
}

/** Work on batches that lasts longer than a turn of the event loop. Each may hold a zstd window of 128 MiB, or its records decompressed. */
const largeBatches = new Semaphore(4)

const MISNUMBERED: BatchFault = {
  errorCode: KAFKA_ERRORS.INVALID_RECORD,
  message: 'the offset deltas of the compressed records are wrong; expected 0, 1, 2 and so on',
}

/** Judges a batch, and gives it its times and its topic's codec. Returns a promise only if it is large, or has to be written again. */
export function admitBatch(
  given: Buffer | null,
  admission: Admission,
): Admitted | BatchFault | Promise<Admitted | BatchFault> {
  const { limits, config, turn } = admission
  const header = checkHeader(given, limits)
  if ('errorCode' in header) return header
  const records = given!
  const codec =
    (CODECS as Readonly<Record<string, number>>)[config['compression.type'] ?? 'producer'] ?? codecOf(records)
  if (codec === codecOf(records) && !needsRecords(records, limits)) return stamped(records, limits, null)
  const isPlain = codec === CODECS.uncompressed && codec === codecOf(records)
  const newest = isPlain ? newestOfPlainBatch(records, header, limits, turn) : null
  if (newest !== null) return stamped(records, limits, newest)

  let check = new RecordCheck(records, header, limits)
  if (check.scan.advance(turn)) {
    if (check.fault !== null) return check.fault
    if (check.isNumbered && codec === codecOf(records)) return stamped(records, limits, check.maxTimestamp)
  } else if (!largeBatches.isFree) {
    // It begins again when its turn comes, so that a crowd which waits holds no memory of codecs.
    check.scan.close()
    check = new RecordCheck(records, header, limits)
  }
  return largeBatches.run(() => admitLarge(records, codec, check, admission))
}

async function admitLarge(
  given: Buffer,
  codec: number,
  check: RecordCheck,
  { limits, config, turn, clock }: Admission,
): Promise<Admitted | BatchFault> {
  await check.scan.finish(turn, () => new Promise(resolve => clock.afterPending(resolve)))
  if (check.fault !== null) return check.fault
  if (check.isNumbered && codec === codecOf(given)) return stamped(given, limits, check.maxTimestamp)

  const mayRewrite = codec !== codecOf(given) || codec === CODECS.uncompressed
  const opened = mayRewrite ? await decompressed(given).catch(() => null) : null
  // A batch that is too large to hold decompressed keeps its codec.
  if (opened === null) return check.isNumbered ? stamped(given, limits, check.maxTimestamp) : MISNUMBERED
  const records = await recompressed(check.isNumbered ? opened : renumbered(opened), codec, {
    gzip: configNumber(config, 'compression.gzip.level'),
    zstd: configNumber(config, 'compression.zstd.level'),
  })
  if (records.length <= limits.bytesMax) return stamped(records, limits, check.maxTimestamp)
  return {
    errorCode: KAFKA_ERRORS.MESSAGE_TOO_LARGE,
    message: `the batch has ${records.length} bytes with compression.type=${config['compression.type'] ?? 'producer'}; max.message.bytes of the topic is ${limits.bytesMax}`,
  }
}

function stamped(records: Buffer, limits: BatchLimits, maxTimestamp: number | null): Admitted {
  const logAppendTimeMs = stampTimes(records, limits, maxTimestamp)
  return { records, header: headerOf(records), logAppendTimeMs }
}
