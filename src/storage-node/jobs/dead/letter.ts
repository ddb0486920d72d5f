import { isLetterHeader, LETTER_HEADERS } from '../../../shared/protocol/kafka/dead-letter.ts'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import type { DeadFilter, JobView, LetterView } from '../../../shared/protocol/rest/queue-schemas.ts'
import { reasonGroupOf } from '../../../shared/protocol/rest/reason-groups.ts'
import { matcherOf } from '../../topics/where.ts'
import { jobIdOf } from '../job-id.ts'

type Headers = readonly { readonly name: string; readonly value: unknown }[]

/** What the headers of a dead letter say. Letters that were copied from Kafka lack the last four. */
export type Letter = {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly deliveryCount: number
  readonly reason: string
  readonly topicId: string | null
  readonly leaderEpoch: number | null
  readonly death: string | null
  readonly omitted: string | null
}

/** Null: the record is no letter of this queue. Anybody who may write to the topic can have written it. */
export function letterIn(queue: string, headers: Headers): Letter | null {
  const text = (name: keyof typeof LETTER_HEADERS): string | null => {
    const value = headers.findLast(header => header.name === LETTER_HEADERS[name])?.value
    return typeof value === 'string' || Buffer.isBuffer(value) ? value.toString() : null
  }
  const number = (name: keyof typeof LETTER_HEADERS, max = 2 ** 31 - 1): number | null =>
    /^\d{1,16}$/.test(text(name) ?? '') && Number(text(name)) <= max ? Number(text(name)) : null
  const topic = text('topic')
  const partition = number('partition')
  const offset = number('offset', Number.MAX_SAFE_INTEGER)
  if (text('group') !== queue || topic === null || partition === null || offset === null) return null
  return {
    topic,
    partition,
    offset,
    deliveryCount: number('deliveryCount') ?? 0,
    reason: text('message') ?? '',
    topicId: text('topicId'),
    leaderEpoch: number('leaderEpoch'),
    death: text('death'),
    omitted: text('omitted'),
  }
}

export function letterView(
  queue: string,
  { partition, offset, record }: Pick<JobView, 'partition' | 'offset' | 'record'>,
): LetterView | null {
  const letter = record && letterIn(queue, record.headers)
  if (record === null || letter === null) return null
  return {
    id: jobIdOf(record.headers, letter),
    partition,
    offset,
    diedAt: record.timestamp,
    job: { topic: letter.topic, partition: letter.partition, offset: letter.offset },
    deliveryCount: letter.deliveryCount,
    reason: letter.reason,
    omitted: letter.omitted,
    record: { ...record, headers: record.headers.filter(header => !isLetterHeader(header)) },
  }
}

export type LetterTest = (letter: Letter, record: Required<KeyAndValue>) => boolean

/** Throws if `where` cannot be read. */
export function letterTestOf({ reason = '', search, where }: DeadFilter = {}): LetterTest {
  const matches = where === undefined ? () => true : matcherOf(where)
  const hasText = (text: string, letter: Letter, { key, value, headers }: Required<KeyAndValue>): boolean => {
    const own = headers.filter(header => !isLetterHeader(header)).map(header => header.value)
    const isPosition = text === `${letter.partition}:${letter.offset}` || text === jobIdOf(headers, letter)
    return isPosition || [letter.reason, key, value, ...own].some(part => part?.includes(text) === true)
  }
  return (letter, record) =>
    (letter.reason.includes(reason) || (reason.includes('<') && reasonGroupOf(letter.reason) === reason)) &&
    (search === undefined || hasText(search, letter, record)) &&
    matches(record.value)
}
