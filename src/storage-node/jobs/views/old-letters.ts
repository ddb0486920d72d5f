import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import { lowerBound } from '../../../shared/base/lower-bound.ts'
import { redriveGroupOf } from '../../../shared/metadata/share-config.ts'
import { lineageOf } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { isDeadLetterHeader } from '../../../shared/protocol/kafka/dead-letter.ts'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { contentBytes } from '../../../shared/protocol/kafka/records.ts'
import type { ResponseIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import { rangesFrom } from '../../topics/records-from.ts'
import { TopicReader } from '../../topics/topic-reader.ts'
import type { TopicRecord } from '../../topics/topic-record.ts'
import type { OldLetter, OldLetterPage } from '../migration/old-letters.ts'
import type { Letter } from './letter.ts'
import { deathTimeOf, isOfFlow, parseDeadLetter } from './letter.ts'
import type { RecordAccess } from './record-access.ts'
import { recordAt } from './record-access.ts'

// Reads the dead letters that are neither redriven nor dropped, for a queue that makes dead jobs of them.

const PAGE = { letters: 1_000, bytes: 8 * 1024 * 1024 }

export async function readOldLetters(
  access: RecordAccess,
  queue: string,
  topic: Topic,
  from: readonly number[],
): Promise<OldLetterPage> {
  const { client, jobs } = access
  const states = await jobs.groups.unfinished(redriveGroupOf(queue), topic.name)
  const whole = await rangesFrom(client, topic.name, [...states.keys()], { kind: 'earliest' })
  const ranges = whole.map(({ partition, start, end }) => {
    const { next, ranges: open } = states[partition]!
    return {
      partition,
      start: Math.min(end, Math.max(start, from[partition] ?? 0, open[0]?.[0] ?? next)),
      end,
    }
  })

  const next = ranges.map(({ start }) => start)
  const letters: OldLetter[] = []
  let bytes = 0
  for await (const chunk of new TopicReader(client, topic.name, ranges).read())
    for (const record of chunk) {
      next[record.partition] = record.offset + 1
      const letter = isUnfinished(states[record.partition]!, record.offset)
        ? parseDeadLetter(queue, record.headers)
        : null
      if (letter === null) continue
      const job = await jobOfLetter(access, record, letter)
      bytes += job === null ? 0 : contentBytes(job)
      const { partition, offset, deliveryCount: attempts, reason } = letter
      letters.push({
        record: job,
        headers: record.headers,
        position: { partition, offset },
        attempts,
        reason,
        diedAt: record.timestamp,
      })
      if (letters.length === PAGE.letters || bytes >= PAGE.bytes) return { letters, next, isLast: false }
    }
  return { letters, next: ranges.map(({ end }) => end), isLast: true }
}

async function jobOfLetter(
  access: RecordAccess,
  record: TopicRecord,
  letter: Letter,
): Promise<KeyAndValue | null> {
  const whole = await wholeLetter(access, { ...record, letter })
  return (
    whole && {
      key: whole.key,
      value: whole.value,
      headers: whole.headers.filter(one => !isDeadLetterHeader(one)),
    }
  )
}

/** Resolves with a dead letter that has its job; null: nothing has. A job that has died on the topic may still lie there. */
async function wholeLetter(access: RecordAccess, dead: DeadLetter): Promise<DeadLetter | null> {
  const { letter } = dead
  if (letter.omitted === null || isOfFlow(dead)) return dead
  const { topic, partition } = letter
  const source = access.broker.clusterView.image.topic(topic)
  if (
    partition === NO_PARTITION ||
    source === undefined ||
    ![source.id, lineageOf(source)].includes(letter.topicId ?? '')
  )
    return null
  const record = await recordAt(access, topic, letter)
  // A later one has taken its offset after a cut.
  return record === undefined || record.timestamp > deathTimeOf(letter) + SKEW_MS
    ? null
    : { ...record, letter }
}

function isUnfinished({ next, removed, ranges }: Unfinished, offset: number): boolean {
  if (offset >= next) return !removed.includes(offset)
  return isInRanges(ranges, offset)
}

function isInRanges(ranges: Unfinished['ranges'], offset: number): boolean {
  const range = ranges[lowerBound(ranges.length, i => ranges[i]![1] <= offset)]
  return range !== undefined && range[0] <= offset
}

type Unfinished = ResponseIn<typeof messages.listUnfinished>[number]

/** The clocks of the nodes that wrote a job and its dead letter may differ. */
const SKEW_MS = 600_000

type DeadLetter = TopicRecord & { readonly letter: Letter }
