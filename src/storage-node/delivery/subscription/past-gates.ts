// No log tells when a topic got more partitions, but a new one has no record from before that. So a reader of the past reads all events
// before the first one of such a partition, and then the later ones. A gate at a time when nothing has happened does no harm.

import type { Topic } from '../../../shared/metadata/topic.ts'
import type { Topics } from './topics.ts'

/** Partitions that were created together begin at slightly different times too. Only the longest pauses count. */
const GATES_MAX = 16

/** Returns the times before which the topic may have grown. `firstTimes` null: the partition is empty. */
export function growthsOf(firstTimes: readonly (number | null)[]): number[] {
  const all: { readonly time: number; readonly pauseMs: number }[] = []
  let time = Number.POSITIVE_INFINITY
  for (let partition = firstTimes.length - 1; partition > 0; partition--) {
    time = Math.min(time, firstTimes[partition] ?? time)
    const pauseMs = time - (firstTimes[partition - 1] ?? time)
    if (pauseMs > 0 && Number.isFinite(time)) all.push({ time, pauseMs })
  }
  return all
    .sort((a, b) => b.pauseMs - a.pauseMs)
    .slice(0, GATES_MAX)
    .map(({ time }) => time)
}

/** Resolves with the gates of a cursor or a replay that keeps the order of keys. */
export async function pastGatesOf(topics: Topics, topic: Topic): Promise<number[][]> {
  if (topic.rows.length === 1) return []
  // Keys move between the old partitions too, from the very moment of the growth. That may have been the topic's last change.
  const changes = topic.modifiedAt > topic.createdAt ? [topic.modifiedAt] : []
  const times = [...growthsOf(await topics.firstTimes(topic)), ...changes].sort((a, b) => a - b)
  return Array.fromAsync(times, time => topics.offsetsAt(topic, time))
}
