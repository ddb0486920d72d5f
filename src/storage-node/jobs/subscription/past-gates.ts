// A reader of the past reads all events from before a topic got more partitions, and then the later ones. The metadata has the time of
// each growth, but producers hear of it later, events may have their own times, and a restored topic gets all partitions at once.
// So there is also a gate before the first event of a new partition. One at a time when nothing has happened does no harm.

import type { Topic } from '../../../shared/metadata/topic.ts'
import type { PartitionTimes, Topics } from './topics.ts'

/** Partitions that were created together begin at slightly different times too. Only the longest pauses count. */
const GUESSES_MAX = 16

/** Returns, in their order, the times from which keys may lie in other partitions than before. */
export function growthsOf(partitions: readonly PartitionTimes[]): number[] {
  const known = partitions.map(({ createdAt }) => createdAt).filter(time => time > partitions[0]!.createdAt)
  const guessed = guessesFrom(partitions.map(({ firstTime }) => firstTime))
  return [...new Set([...known, ...guessed])].sort((a, b) => a - b)
}

function guessesFrom(firstTimes: readonly (number | null)[]): number[] {
  const all: { readonly time: number; readonly pauseMs: number }[] = []
  let time = Number.POSITIVE_INFINITY
  for (let partition = firstTimes.length - 1; partition > 0; partition--) {
    time = Math.min(time, firstTimes[partition] ?? time)
    const pauseMs = time - (firstTimes[partition - 1] ?? time)
    if (pauseMs > 0 && Number.isFinite(time)) all.push({ time, pauseMs })
  }
  return all
    .sort((a, b) => b.pauseMs - a.pauseMs)
    .slice(0, GUESSES_MAX)
    .map(({ time }) => time)
}

/** Resolves with the gates of a cursor or a replay that keeps the order of keys. */
export async function pastGatesOf(topics: Topics, topic: Topic): Promise<number[][]> {
  if (topic.rows.length === 1) return []
  return Array.fromAsync(growthsOf(await topics.timesOf(topic)), time => topics.offsetsAt(topic, time))
}
