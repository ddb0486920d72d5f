import { localRetention, takesUploads } from '../../shared/metadata/tier-config.ts'
import { configNumber, SCHEDULE_TARGET } from '../../shared/metadata/topic-config.ts'
import type { SegmentLimits } from '../records/segments/segment-file.ts'
import { isCompacted, isDeleting } from './cleanup/cleanup-policy.ts'

/** Segments in the time that records are kept. Whole segments are deleted: with four, no record is kept for much longer. */
const SEGMENTS_IN_RETENTION = 4
/** Segments of a tiered partition. A disk that is low can evict only those that are uploaded whole. */
const TIERED_BYTES = { min: 1024 * 1024, max: 256 * 1024 * 1024 }

/** Returns when the segments of a topic with this config roll. */
export function segmentLimits(config: Readonly<Record<string, string>>): SegmentLimits {
  const retentionMs = configNumber(config, 'retention.ms')
  const shortMs =
    retentionMs < 0 || !isDeleting(config) ? Number.POSITIVE_INFINITY : retentionMs / SEGMENTS_IN_RETENTION
  const lagMs = isCompacted(config) ? configNumber(config, 'max.compaction.lag.ms') : Number.POSITIVE_INFINITY
  const segmentMs = Math.min(configNumber(config, 'segment.ms'), shortMs, lagMs)
  const segmentBytes = configNumber(config, 'segment.bytes')
  if (config[SCHEDULE_TARGET]) return { segmentMs, segmentBytes, isUrgent: true }
  if (!takesUploads(config)) return { segmentMs, segmentBytes }
  const localBytes = Math.max(TIERED_BYTES.min, localRetention(config, 'bytes') / SEGMENTS_IN_RETENTION)
  return {
    segmentMs: Math.min(segmentMs, localRetention(config, 'ms') / SEGMENTS_IN_RETENTION),
    segmentBytes: Math.min(segmentBytes, localBytes, TIERED_BYTES.max),
  }
}
