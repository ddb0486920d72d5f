// The events of a queue's topic: writing one, and running some again.

import { randomUUID } from 'node:crypto'
import { isDate } from 'node:util/types'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { IdempotentWriter } from 'dmq-wire/rest/client/idempotent-writer'
import { contentOfText } from 'dmq-wire/rest/exact-text'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import { checked } from './checks.ts'
import { QueueError } from './errors.ts'
import { askAboutJobs, askQueue, type NamedQueue } from './job-info.ts'
import { checkHeaders, lineOf, listed } from './job-lines.ts'
import { contentOfValue } from './job-value.ts'
import { Sender } from './sender.ts'
import type { Published, PublishOptions, ReplayOptions, ReplayPlace } from './types.ts'

/** Writes the events of one queue, in the order of the calls. */
export class Publisher {
  readonly #queue: NamedQueue
  #topic: Promise<string> | undefined

  constructor(queue: NamedQueue, topic: string | undefined) {
    this.#queue = queue
    this.#topic = topic === undefined ? undefined : Promise.resolve(topic)
  }

  async publish(value: unknown, options: PublishOptions): Promise<Published> {
    const { shared, codec } = this.#queue
    const { key, headers = {}, signal } = checked('publish', options)
    checkHeaders(headers)
    const line = lineOf({
      key: key && contentOfText(key),
      value: value === null ? null : contentOfValue(value, codec),
      headers: listed(headers),
    })
    this.#topic ??= this.#askForTopic()
    const topic = await this.#topic
    if (topic === queueLogNameOf(this.#queue.name))
      throw new QueueError(
        'INVALID_REQUEST',
        `the queue ${this.#queue.name} has no topic to publish to. Use send`,
      )
    shared.requireOpen('send')
    const sender = shared.sender(
      `events of ${topic}`,
      () => new Sender(shared.nodes, topic, `there is no topic ${topic}`, new IdempotentWriter(topic)),
    )
    sender.requireCapacity()
    let written: Published | undefined
    const result = await sender.send(line, signal, one => {
      written = one as Published
    })
    if (typeof result !== 'string') throw result
    return { partition: written!.partition, offset: written!.offset }
  }

  /** A producer may have no permission on the queue. Most topics have the name of their queue. */
  async #askForTopic(): Promise<string> {
    const { name } = this.#queue
    try {
      return (await askQueue(this.#queue, routes.describeQueueAtStorage, {})).topics[0] ?? name
    } catch (error) {
      if (error instanceof QueueError && error.code === 'GROUP_AUTHORIZATION_FAILED') return name
      this.#topic = undefined
      throw error
    }
  }
}

/** Resolves with the number of events that will be read again. */
export async function replay(queue: NamedQueue, options: ReplayOptions): Promise<number> {
  const { from, to } = checked('replay', options)
  const body = { from: placeOf(from), ...(to !== undefined && { to: placeOf(to) }), requestId: randomUUID() }
  const request = requestOf(routes.replayQueueAtStorage, { params: { groupId: queue.name }, body })
  return (await askAboutJobs(queue.shared, { ...request, isIdempotent: true })).events
}

/** Returns a place in a topic as the REST API takes it. */
export function placeOf<Other>(place: Date | ReplayPlace | Other): Exclude<ReplayPlace | Other, Date> {
  return (isDate(place) ? place.toISOString() : place) as Exclude<ReplayPlace | Other, Date>
}
