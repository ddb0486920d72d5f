import type { Topic } from '../../shared/metadata/topic.ts'
import { configNumber } from '../../shared/metadata/topic-config.ts'
import type { Outcomes } from '../../shared/protocol/rest/one-job-schemas.ts'
import { rangesFrom } from '../topics/records-from.ts'
import { isUnfinished, SKEW_MS, searchDead } from './dead/dead-jobs.ts'
import { type Letter, letterIn } from './dead/letter.ts'
import type { RecordAccess } from './record-access.ts'
import type { QueueTopics } from './source.ts'
import { onlyTopicOf } from './source.ts'

/** `positions`: each as `partition:offset`. It looks in the order in which jobs move, with one search of the dead-letter queue for all. */
export async function outcomesOf(
  records: RecordAccess,
  topics: QueueTopics,
  positions: readonly string[],
  since = 0,
): Promise<Outcomes['jobs']> {
  const { queue, letters } = topics
  const topic = onlyTopicOf(topics)
  const states = await records.jobs.queues.unfinished(queue, topic.name)
  const jobs = positions.map(text => {
    const [partition, offset] = text.split(':').map(Number) as [number, number]
    const state = states[partition]
    return {
      partition,
      offset,
      name: `${partition}:${offset}`,
      isOpen: state !== undefined && isUnfinished(state, offset),
    }
  })
  const wanted = new Set(jobs.filter(({ isOpen }) => !isOpen).map(({ name }) => name))
  const nameOf = ({ partition, offset }: Letter): string => `${partition}:${offset}`
  const reasons = new Map<string, string>()
  let isWhole = true
  if (letters !== null && wanted.size > 0) {
    const isWanted = (letter: Letter): boolean => letter.topic === topic.name && wanted.has(nameOf(letter))
    const search = await searchDead(records, { queue, letterTopic: letters.name, isWanted })
    for await (const { headers } of search.read(() => since - SKEW_MS)) {
      const letter = letterIn(queue, headers)!
      if (!reasons.has(nameOf(letter))) reasons.set(nameOf(letter), letter.reason)
    }
    isWhole = search.backTo === null || search.backTo < since - SKEW_MS
  }
  return jobs.map(({ name, isOpen, ...position }) => {
    if (isOpen) return { ...position, outcome: 'unfinished', reason: null }
    const reason = reasons.get(name) ?? null
    return { ...position, outcome: reason !== null ? 'dead' : isWhole ? 'done' : 'unknown', reason }
  })
}

/** Resolves with the time before which retention may have deleted dead letters; null: it has deleted none. */
export async function lettersKnownSince(
  { broker, client }: RecordAccess,
  letters: Topic | null,
): Promise<number | null> {
  if (letters === null) return null
  const { image, brokerId } = broker.clusterView
  const retentionMs = configNumber(image.configOf(letters, brokerId), 'retention.ms')
  const ranges = await rangesFrom(client, letters.name, [...letters.rows.keys()], { kind: 'earliest' })
  const hasDeleted = retentionMs >= 0 && ranges.some(({ start }) => start > 0)
  return hasDeleted ? Math.floor(broker.expiryClock.epoch() - retentionMs) : null
}
