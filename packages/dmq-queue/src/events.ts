// The events of a queue's topic: writing one, and running some again.

import { randomUUID } from 'node:crypto'
import { isDate } from 'node:util/types'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { IdempotentWriter } from 'dmq-wire/rest/client/idempotent-writer'
import { contentOfText } from 'dmq-wire/rest/exact-text'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import { checked } from './checks.ts'
import { invalid, QueueError } from './errors.ts'
import { askAboutJobs, askQueue, type NamedQueue } from './job-info.ts'
import { checkHeaders, lineOf, listed } from './job-lines.ts'
import { contentOfValue } from './job-value.ts'
import { Sender } from './sender.ts'
import type { Published, PublishOptions, ReplayOptions, ReplayPlace } from './types.ts'

/** `orderedBy`: the `keyBy` of a queue with order by key. */
type Target = { readonly topic: string; readonly orderedBy?: string | undefined }

/** Writes the events of one queue, in the order of the calls. */
export class Publisher {
  readonly #queue: NamedQueue
  readonly #named: string | undefined
  #target: Promise<Target> | undefined

  constructor(queue: NamedQueue, topic: string | undefined) {
    this.#queue = queue
    this.#named = topic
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
    this.#target ??= this.#askForTarget()
    const { topic, orderedBy } = await this.#target
    if (key == null && orderedBy !== undefined)
      throw invalid(
        `the event has no key, so it would go to any partition, and ${this.#queue.name} could not keep it in the order of its ${orderedBy}. Give it a key that is the same for each ${orderedBy}`,
      )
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
  async #askForTarget(): Promise<Target> {
    const usual = this.#named ?? this.#queue.name
    try {
      const { topics, settings } = await askQueue(this.#queue, routes.describeQueueAtStorage, {})
      const orderedBy = settings?.order === 'key' ? settings.keyBy : undefined
      return { topic: this.#named ?? topics[0] ?? usual, orderedBy }
    } catch (error) {
      if (error instanceof QueueError && error.code === 'GROUP_AUTHORIZATION_FAILED') return { topic: usual }
      this.#target = undefined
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
