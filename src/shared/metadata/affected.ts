import type { Change } from './change.ts'
import type { Image } from './image.ts'

/** Topics and brokers that a command is about. */
export type Affected = {
  /** Names of all topics. If there are very many, only of the first. */
  readonly topics: readonly string[]
  readonly brokers: readonly number[]
  readonly many?: ManyTopics
}

/** Topics of a command that does not name all of them. */
export type ManyTopics = {
  /** Number of all topics, with those that are named. */
  readonly count: number
  /**
   * Numbers of the topics that may lack a name here. A number may belong to another topic meanwhile. That is no loss: a later
   * command names the topic that went.
   */
  readonly numbers: Int32Array
}

/** At least this many topics of one command are named. */
export const TOPICS_NAMED = 1_000

/** Returns what the changes are about. `image` is as it was before the changes, or as it is right after them. */
export function affectedBy(image: Image, changes: readonly Change[]): Affected {
  const topics = new Set<string>()
  const brokers = new Set<number>()
  let many: ManyTopics | undefined
  for (const change of changes) {
    if (change.kind === 'brokerSet') brokers.add(change.broker.brokerId)
    else if (change.kind === 'brokerRemoved') brokers.add(change.brokerId)
    else if (change.kind === 'partitionChanged') topics.add(image.topicById(change.partition.topicId)!.name)
    else if ('topic' in change) topics.add(change.topic.name)
  }

  for (const change of changes) {
    if (change.kind === 'partitionsChanged')
      many = nameFirst(image, topics, image.topicNumbersOf(change.changed.rows))
  }

  const affected = { topics: [...topics], brokers: [...brokers] }
  return many === undefined ? affected : { ...affected, many }
}

/** Names all topics if they are few, else the first, and counts them all. */
function nameFirst(image: Image, topics: Set<string>, numbers: Int32Array): ManyTopics | undefined {
  const known = new Set(topics.size === 0 ? [] : numbers)
  const others = [...topics].filter(name => !known.has(numberOf(image, name))).length
  const count = numbers.length + others
  for (let i = 0; i < numbers.length && topics.size < TOPICS_NAMED; i++)
    topics.add(image.topicOfNumber(numbers[i]!)!.name)
  return topics.size === count ? undefined : { count, numbers }
}

function numberOf(image: Image, name: string): number {
  const row = image.topic(name)?.rows[0]
  return row === undefined ? -1 : image.topicNumber(row)
}

export function topicCount({ topics, many }: Pick<Affected, 'topics' | 'many'>): number {
  return many?.count ?? topics.length
}

/** Returns the names of all topics that the commands are about. Topics without a name in a command are looked up by their present number. */
export function affectedTopics(
  image: Image,
  commands: readonly Pick<Affected, 'topics' | 'many'>[],
): Set<string> {
  const names = new Set<string>()
  for (const { topics, many } of commands) {
    for (const name of topics) names.add(name)
    for (const number of many?.numbers ?? []) {
      const topic = image.topicOfNumber(number)
      if (topic !== undefined) names.add(topic.name)
    }
  }
  return names
}
