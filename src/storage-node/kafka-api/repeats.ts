import { MalformedMessage } from '../../shared/protocol/kafka/wire-reader.ts'

/** Clients pass on the lists that applications give them, so a few repeats are served. */
const REPEATS_MAX = 10

type Key = string | number

/** Closes the connection of a request that names one thing again and again. A repeat takes a few bytes, and its answer may take megabytes. */
export function refuseRepeats(keys: readonly Key[]): void {
  if (keys.length <= REPEATS_MAX) return

  const counts = new Map<Key, number>()
  for (const key of keys) {
    const count = (counts.get(key) ?? 0) + 1
    if (count > REPEATS_MAX) throw new MalformedMessage(`${key} is named more than ${REPEATS_MAX} times`)
    counts.set(key, count)
  }
}

/** Does the same for partitions. A topic may come any number of times: Java's consumer lists partitions in the order in which it wants them. */
export function refuseRepeatedPartitions<
  T extends { readonly name: string; readonly topicId?: string | undefined },
>(topics: readonly T[], partitionsOf: (topic: T) => readonly number[]): void {
  for (const same of Map.groupBy(topics, ({ name, topicId }) => name || topicId).values())
    refuseRepeats(same.flatMap(partitionsOf))
}
