import type { Image } from '../../shared/metadata/image.ts'
import { shareRulesOf } from '../../shared/metadata/share-config.ts'
import { createdAtIn, subscriptionsTo } from '../../shared/metadata/subscriptions.ts'
import type { KeyAndValue } from '../../shared/protocol/kafka/records.ts'
import { keyOfValue } from '../../shared/where/field-key.ts'
import { pathIn } from '../../shared/where/where.ts'

/** Returns the key that chooses the partition of a record. */
export type PlacingKey = (record: Pick<KeyAndValue, 'key' | 'value'>) => Buffer | null

/**
 * A queue keeps its order only within a partition. So a record without a key goes by the field by which a queue of its topic is ordered:
 * the oldest such queue, since a later one must not change the order of another.
 */
export function placingKeyIn(image: Image, topic: string): PlacingKey {
  const [oldest] = subscriptionsTo(image, topic)
    .map(queue => shareRulesOf(image.cluster, queue))
    .flatMap(({ isOrdered, subscription }) => (isOrdered && subscription?.keyBy ? subscription : []))
    .sort((a, b) => createdAtIn(a.from) - createdAtIn(b.from))
  const path = oldest === undefined ? null : pathIn(oldest.keyBy)
  return ({ key, value }) => key ?? (path && keyOfValue(value, path))
}
