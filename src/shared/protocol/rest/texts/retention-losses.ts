// What a shorter retention would delete at once, as commands and console say it before the change.

import { counted } from 'dmq-wire/base/counted'
import { timeText } from 'dmq-wire/base/time-text'
import type { AnswerOf } from 'dmq-wire/rest/route'
import { sizeText } from '../../../base/size-text.ts'
import type { Shortening } from '../../../metadata/retention-config.ts'
import type * as routes from '../routes.ts'

export type ShortenedTopic = Shortening & {
  readonly partitions: number
  /** Epoch milliseconds. */
  readonly now: number
  readonly logs: AnswerOf<typeof routes.topicLogs>['partitions']
  /** Plans a deletion of records. Null: this user may not ask, or the topic deletes nothing so far. */
  readonly planBefore: (query: {
    readonly before: string
    readonly validateOnly: true
  }) => Promise<AnswerOf<typeof routes.deleteRecords> | null>
}

export async function retentionLosses(topic: ShortenedTopic): Promise<string[]> {
  const { logs, olderThanMs, beyondBytes, compacts } = topic
  const silent = topic.partitions - logs.length
  const losses =
    silent > 0 ? [`an unknown number of records in ${counted(silent, 'partition')} without an answer`] : []
  const records = sum(logs.map(log => log.endOffset - log.startOffset))
  if (records === 0) return losses

  if (olderThanMs !== null) {
    const time = Math.max(0, topic.now - olderThanMs)
    const plan = await topic.planBefore({ before: new Date(time).toISOString(), validateOnly: true })
    const old = plan === null ? records : sum(plan.partitions.map(({ from, to }) => to - from))
    if (old > 0) losses.push(`up to ${counted(old, 'record')} from before ${timeText(time)}`)
  }
  if (beyondBytes !== null) {
    const bytes = sum(logs.map(log => Math.max(0, log.bytes + (log.remoteBytes ?? 0) - beyondBytes)))
    if (bytes > 0) losses.push(`up to ${sizeText(bytes)} of its oldest records`)
  }
  if (compacts) losses.push(`all but the newest record of each key, of ${counted(records, 'record')}`)
  return losses
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0)
}
