import type { Metadata } from './client.ts'

type Topic = Metadata['topics'][number]

/** Merges what several brokers say: a topic exists if one knows it, and each partition has the leader of the highest epoch. */
export function newestOf(answers: readonly Metadata[]): Metadata {
  if (answers.length === 1) return answers[0]!
  const brokers = new Map(answers.flatMap(({ brokers }) => brokers).map(one => [one.nodeId, one]))
  const byName = Map.groupBy(
    answers.flatMap(({ topics }) => topics),
    ({ name }) => name,
  )
  return { ...answers[0]!, brokers: [...brokers.values()], topics: Array.from(byName.values(), newestTopic) }
}

function newestTopic(views: readonly Topic[]): Topic {
  const known = views.filter(({ partitions }) => partitions.length > 0)
  // Ids do not say which is newer. If a topic was made again under its name, the majority decides.
  const [same] = [...Map.groupBy(known, ({ topicId }) => topicId).values()].sort(
    (a, b) => b.length - a.length,
  )
  if (same === undefined) return views[0]!
  const oldestFirst = same
    .flatMap(({ partitions }) => partitions)
    .sort((a, b) => a.leaderEpoch - b.leaderEpoch)
  return { ...same[0]!, partitions: [...new Map(oldestFirst.map(one => [one.partitionIndex, one])).values()] }
}
