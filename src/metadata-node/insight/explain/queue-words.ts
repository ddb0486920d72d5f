import type { Flags } from 'dmq-wire/base/command-line'
import type { QueueRow } from 'dmq-wire/rest/queue-view-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { type Advice, dmq } from './advice.ts'

const KEY_LENGTH = 100

/** Only the commands for an existing queue know it by the name that its application gave it. */
export function command(
  verb: string,
  queue: QueueRow,
  names: readonly string[] = [],
  flags: Flags = {},
): Advice {
  return dmq(verb, [verb === 'queue create' ? queue.name : shownName(queue), ...names], flags)
}

export function shownName({ name, displayName = name }: QueueRow): string {
  return displayName
}

export function contentText(content: Content): string {
  const text = typeof content === 'string' ? content : `base64:${content?.base64}`
  return JSON.stringify(text.length > KEY_LENGTH ? `${text.slice(0, KEY_LENGTH)}…` : text)
}

/** Such as `4,819 jobs`. */
export function many(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`
}

/** Such as `4,819 jobs of webhooks wait`. */
export function jobsWait(count: number, where: string): string {
  return `${many(count, 'job')} of ${where} ${count === 1 ? 'waits' : 'wait'}`
}

export function andUnread(events = 0): string {
  return events === 0 ? '' : ` and ${many(events, 'unread event')}`
}
