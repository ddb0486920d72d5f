// The events of jobs, as BullMQ's QueueEvents expects them.

import type { IQueueBackend } from 'bullmq'
import { isJson } from 'dmq-wire/base/json-text'
import { parseDeduplicationId } from 'dmq-wire/rest/bullmq-deduplication'
import type { JobEvent } from 'dmq-wire/rest/job-read-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { type Fields, within } from './job-json.ts'
import type { Link } from './link.ts'
import { Waits } from './waits.ts'

const CURSOR = /^\d{1,15}(-\d{1,6})?$/

function eventsOf({ event, id: jobId, from, fields, ...facts }: JobEvent): Fields[] {
  if (jobId === undefined) return [{ ...fields, event }]
  switch (event) {
    case 'added': {
      const added = { event, jobId, name: facts.name ?? '' }
      // It has replaced a delayed job with its deduplication id.
      return fields?.deduplicationId === undefined
        ? [added]
        : [{ ...fields, event: 'deduplicated', jobId }, added]
    }
    case 'waiting':
      // Only its priority has changed.
      return from === 'waiting' || from === 'prioritized'
        ? []
        : [{ event, jobId, ...(from && { prev: from }) }]
    case 'active':
      return [{ event, jobId, prev: 'waiting' }]
    case 'delayed':
      return [{ event, jobId, delay: `${facts.dueAt}` }]
    case 'progress':
      return [{ event, jobId, data: asJson(facts.progress!) }]
    case 'completed':
      return [{ event, jobId, returnvalue: asJson(facts.result ?? 'null'), prev: 'active' }]
    case 'failed': {
      const { reason = '', attempts = 0, attemptsMax = 0 } = facts
      const failed = { event, jobId, failedReason: reason, prev: 'active' }
      return attempts < attemptsMax
        ? [failed]
        : [failed, { event: 'retries-exhausted', jobId, attemptsMade: `${attempts}` }]
    }
    case 'removed':
      return [{ event, jobId, prev: from === 'waiting' ? 'wait' : from! }]
    case 'duplicated': {
      if (fields?.isSilent !== undefined) return []
      const deduplicationId = parseDeduplicationId(facts.duplicateOf ?? '')
      return [
        deduplicationId === null
          ? { event, jobId }
          : { event: 'deduplicated', jobId, deduplicationId, deduplicatedJobId: fields!.id! },
      ]
    }
    default:
      return [{ event, jobId }]
  }
}

/** A worker of another client may store any text, and BullMQ would stop reading at it. */
function asJson(text: string): string {
  return isJson(text) ? text : JSON.stringify(text)
}

export class EventReader {
  readonly #link: Link
  readonly #closing: AbortSignal
  /** BullMQ asks with `$` until it has got an event, and then with the id of the last one. Either would lose or repeat some. */
  #cursor: Promise<string> | null = null
  #hasRead = false
  /** Null: it has not begun, as that of a Queue or a Worker never does. */
  #waits: Waits | null = null

  constructor(link: Link, closing: AbortSignal) {
    this.#link = link
    this.#closing = closing
  }

  /** Resolves when no later event can be missed. */
  begin(): Promise<string> {
    this.#waits ??= new Waits(this.#link, this.#closing)
    this.#cursor ??= this.#link
      .call('manage', () => this.#link.calls.events(undefined, this.#closing))
      .then(
        ({ next }) => next,
        error => {
          this.#cursor = null
          throw error
        },
      )
    return this.#cursor
  }

  readonly read: IQueueBackend['readEvents'] = async (id, waitMs) => {
    try {
      this.#waits ??= new Waits(this.#link, this.#closing)
      const waits = this.#waits
      const after = !this.#hasRead && CURSOR.test(id) ? id : await this.begin()
      const answer = await this.#link.call('manage', () =>
        this.#link.calls.events(after, this.#closing, waits.isCatchingUp ? 0 : waitMs || undefined),
      )
      const { events, next, hasGap } = answer
      const ends = await waits.after(answer, this.#closing)
      this.#cursor = Promise.resolve(next)
      this.#hasRead = true
      const all = events.flatMap(one =>
        eventsOf(one).map((fields): unknown[] => [one.cursor, Object.entries(fields).flat()]),
      )
      if (hasGap) all.unshift([after, ['event', 'gap']])
      for (const end of ends) all.push([next, end])
      return (all.length === 0 ? null : [['events', all]]) as Awaited<ReturnType<IQueueBackend['readEvents']>>
    } catch (error) {
      if (this.#closing.aborted) return null
      throw error
    }
  }
}

export function publishing(link: Link) {
  return {
    async publishEvent({ event, ...given }) {
      const fields = Object.fromEntries(Object.entries(given).map(([name, value]) => [name, `${value}`]))
      within('event', JSON.stringify(fields), STATUS_LIMITS.fieldsLength)
      return (
        await link.change('manage', {
          publish: { event: within('name of the event', `${event}`, 1_000), fields },
        })
      ).cursor!
    },

    // The cluster bounds events by itself, so there are none to trim.
    trimEvents: async () => 0,
  } satisfies Partial<IQueueBackend>
}
