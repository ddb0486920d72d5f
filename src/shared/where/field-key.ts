// The key that a queue's `keyBy` finds in a value.

import type { Image } from '../metadata/image.ts'
import { shareRulesOf } from '../metadata/share-config.ts'
import { createdAtIn, subscriptionsTo } from '../metadata/subscriptions.ts'
import type { KeyAndValue } from '../protocol/kafka/records.ts'
import type { Path } from '../schemas/quantities.ts'
import { isNumber, parsedJson } from './comparison.ts'
import { fieldAt, pathIn } from './where.ts'

/** A job whose field is missing or null has no key. */
export function keyAt(json: unknown, path: Path): Buffer | null {
  const field = fieldAt(json, path)
  if (field == null) return null
  return Buffer.from(typeof field === 'string' || isNumber(field) ? String(field) : JSON.stringify(field))
}

export function keyOfValue(value: Buffer | null, path: Path): Buffer | null {
  return value === null ? null : keyAt(parsedJson(value.toString()), path)
}

/** Null: its jobs have the keys that they are given. */
export function keyPathOf({ cluster }: Image, queue: string): Path | null {
  const keyBy = shareRulesOf(cluster, queue).subscription?.keyBy
  return keyBy ? pathIn(keyBy) : null
}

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
