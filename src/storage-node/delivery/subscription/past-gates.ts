// No log tells when a topic got more partitions, but a new one has no record from before that. So a reader of the past reads the
// earlier partitions up to the first record of the later ones, before it begins with those.

import type { Topic } from '../../../shared/metadata/topic.ts'
import type { Topics } from './topics.ts'

/** Partitions that were created together begin at slightly different times too. Only the longest pauses count. */
const GATES_MAX = 16

/** The first `partitions` have had records before `time`, and no other has. */
export type Growth = { readonly partitions: number; readonly time: number }

/** Returns the moments at which the topic may have grown, in their order. `firstTimes` null: the partition is empty. */
export function growthsOf(firstTimes: readonly (number | null)[]): Growth[] {
  const all: (Growth & { readonly pauseMs: number })[] = []
  let time = Number.POSITIVE_INFINITY
  for (let partitions = firstTimes.length - 1; partitions > 0; partitions--) {
    time = Math.min(time, firstTimes[partitions] ?? time)
    const pauseMs = time - (firstTimes[partitions - 1] ?? time)
    if (pauseMs > 0 && Number.isFinite(time)) all.push({ partitions, time, pauseMs })
  }
  return all
    .sort((a, b) => b.pauseMs - a.pauseMs)
    .slice(0, GATES_MAX)
    .map(({ partitions, time }) => ({ partitions, time }))
    .sort((a, b) => a.partitions - b.partitions)
}

/** Resolves with the gates of a cursor or a replay that keeps the order of keys. */
export async function pastGatesOf(topics: Topics, topic: Topic): Promise<number[][]> {
  const growths = topic.rows.length > 1 ? growthsOf(await topics.firstTimes(topic)) : []
  return Array.fromAsync(growths, async ({ partitions, time }) =>
    (await topics.offsetsAt(topic, time + 1)).slice(0, partitions),
  )
}
