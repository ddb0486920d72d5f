import type { Image } from './image.ts'
import type { Partition } from './table/partition-table.ts'

/**
 * Returns whether nobody leads the partition because the metadata was recovered. A recovered ISR may be older than the last records that were
 * acknowledged. So no replica leads until all have told how far their logs go.
 */
export function awaitsReplicas(
  { cluster }: Pick<Image, 'cluster'>,
  { leader, modifiedAt }: Pick<Partition, 'leader' | 'modifiedAt'>,
): boolean {
  return leader === null && modifiedAt === cluster.recoveredAt
}
