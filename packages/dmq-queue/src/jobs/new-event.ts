// An event that a handler publishes, in the form of the REST API.

import { isUint8Array } from 'node:util/types'
import type { PublishedEvent } from 'dmq-wire/rest/durable-schemas'
import { contentOfText } from 'dmq-wire/rest/exact-text'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { checked, checkedName, shown } from '../checks.ts'
import { invalid } from '../errors.ts'
import { checkHeaders, listed } from '../job-lines.ts'
import { type Codec, contentOfValue } from '../job-value.ts'
import type { NewEvent } from '../types.ts'

const TOPIC_NAME = /^[\w.-]{1,249}$/
const HEADERS_MAX = 1_000

export function eventOf(topic: string, given: NewEvent, { isLossy }: Codec): PublishedEvent {
  if (!TOPIC_NAME.test(checkedName('the topic', topic)))
    throw invalid(
      `no topic can have the name ${shown(topic)}; expected up to 249 letters, digits, dots, dashes and underscores`,
    )
  const { key, value, headers = {}, schema, keySchema, message, ...rest } = checked('an event', given)
  const { format = isUint8Array(value) ? 'bytes' : 'json' } = rest
  checkHeaders(headers)
  if (Object.keys(headers).length > HEADERS_MAX) throw invalid(`an event can have ${HEADERS_MAX} headers`)
  if (schema !== undefined && format !== 'json')
    throw invalid(`a value with a schema is given as JSON, and not as ${format}`)
  if (key != null && keySchema === undefined && typeof key !== 'string')
    throw invalid(`key is ${shown(key)}; expected a text, or a keySchema beside it`)
  const asJson = (one: unknown): Content => contentOfValue(one, { format: 'json', isLossy })
  return {
    topic,
    ...(key != null && { key: keySchema === undefined ? contentOfText(key as string) : asJson(key) }),
    value: value === null ? null : contentOfValue(value, { format, isLossy }),
    headers: listed(headers),
    ...(schema !== undefined && { schema }),
    ...(keySchema !== undefined && { keySchema }),
    ...(message !== undefined && { message }),
  }
}

/** As it travels and is stored. That is never less than its record takes. */
export function bytesOfEvent(event: PublishedEvent): number {
  return Buffer.byteLength(JSON.stringify(event))
}
