import type { Broker } from '../../../shared/metadata/broker.ts'

/**
 * Returns how full a broker's disk is, as `df` says it: blocks that are reserved for root are left out, and the share is rounded up.
 * A report without `diskBytesUsed` does not tell those blocks from used ones. Null: the broker reports no disk.
 */
export function diskUsedPercent(resources: Broker['resources']): number | null {
  const { diskBytesTotal: total, diskBytesFree: free } = resources
  if (!total || free === undefined) return null
  const used = resources.diskBytesUsed ?? total - free
  return used + free > 0 ? Math.ceil((100 * used) / (used + free)) : null
}
