import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import { FLOW_HEADER } from 'dmq-wire/rest/status-limits'
import { DEAD_LETTER_HEADERS } from '../../../shared/protocol/kafka/dead-letter.ts'
import { type Headers, headerText } from '../store/job-id.ts'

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
export function parseDeadLetter(queue: string, headers: Headers): Letter | null {
  const text = (name: keyof typeof DEAD_LETTER_HEADERS): string | null =>
    headerText(headers, DEAD_LETTER_HEADERS[name]) ?? null
  const number = (name: keyof typeof DEAD_LETTER_HEADERS, max = 2 ** 31 - 1): number | null =>
    /^\d{1,16}$/.test(text(name) ?? '') && Number(text(name)) <= max ? Number(text(name)) : null
  const topic = text('topic')
  const partition = text('partition') === `${NO_PARTITION}` ? NO_PARTITION : number('partition')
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

/** The dead letter of a parent or a child lacks its flow, so only its status can run the job again. */
export function isOfFlow({ headers }: { readonly headers: Headers }): boolean {
  return headers.some(({ name }) => name === FLOW_HEADER)
}

/** NaN: the letter does not tell. */
export function deathTimeOf({ death }: Letter): number {
  return Number(/-(\d{1,15})$/.exec(death ?? '')?.[1])
}
