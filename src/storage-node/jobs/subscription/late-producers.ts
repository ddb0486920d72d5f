// When a topic gets more partitions, its producers go on writing a key to the old one until they have refreshed their metadata. So no
// gate can part the earlier events of a key from the later ones. For that time, an ordered queue takes the events of all partitions in
// the order of their timestamps.

import { Heap } from '../../../shared/base/heap.ts'

/** Twice the age at which Kafka's clients refresh their metadata by default. */
const LATE_MS = 600_000

/** Returns the time up to which events must be merged; 0: the topic has never grown. `createdAt`: by partition. */
export function mergeEndOf(createdAt: readonly number[]): number {
  return createdAt.at(-1)! > createdAt[0]! ? createdAt.at(-1)! + LATE_MS : 0
}

/** The next events of a partition. `isWhole`: it has no others. */
export type Head<Event> = { readonly events: readonly Event[]; readonly isWhole: boolean }

/** Returns the events by their times, as far as none that is missing here could be earlier. Each partition keeps its own order. */
export function mergedByTime<Event extends { readonly timestamp: number }>(
  heads: readonly Head<Event>[],
): Event[] {
  if (heads.some(({ events, isWhole }) => events.length === 0 && !isWhole)) return []
  const places = heads.map((head, index) => ({ ...head, index, at: 0 }))
  const next = new Heap(
    places.filter(({ events }) => events.length > 0),
    (a, b) => (a.events[a.at]!.timestamp - b.events[b.at]!.timestamp || a.index - b.index) < 0,
  )
  const merged: Event[] = []
  while (next.size > 0) {
    const place = next.first
    merged.push(place.events[place.at++]!)
    if (place.at < place.events.length) next.firstChanged()
    else if (place.isWhole) next.removeFirst()
    else break
  }
  return merged
}
