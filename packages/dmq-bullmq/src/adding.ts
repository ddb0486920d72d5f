// Adding jobs, with BullMQ's modes of deduplication.

import type { DeduplicationOptions, IQueueBackend, JobJson } from 'bullmq'
import { KeyedSemaphore } from 'dmq-wire/base/semaphore'
import type { Soon } from 'dmq-wire/base/soon'
import { after, allOf } from 'dmq-wire/base/soon'
import { deduplicationNoteName, successorNoteName } from 'dmq-wire/rest/bullmq-deduplication'
import type { Change, ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { succeeded } from '../../dmq-queue/src/internal.ts'
import { bulkError } from './bulk-outcomes.ts'
import { mayBeTooLarge, requireFit } from './bulk-size.ts'
import type { LinkTo } from './flows/add-flow.ts'
import { preparedChild } from './flows/add-flow.ts'
import { GroupOrder } from './group-order.ts'
import { addOf, delayMsOf, type NewJob, within } from './job-json.ts'
import type { Conditions, Link, ReadNote } from './link.ts'

const ID_LENGTH = 900

type Add = ChangeOf<'add'>
type Step = { readonly conditions: Conditions; readonly changes: Change[] }

/** A job that waits for the end of the active one with its deduplication key. */
export type Successor = Pick<NewJob, 'name' | 'data' | 'opts'>

export function successorNote(deduplicationId: string, { name, data, opts }: Successor): Change {
  const value = JSON.stringify({ name, data, opts })
  return {
    note: {
      name: successorNoteName(deduplicationId),
      value: within('job that waits for the active one', value, STATUS_LIMITS.noteLength),
    },
  }
}

export function keyOf(deduplicationId: string): string {
  return deduplicationNoteName(within('deduplication id', `${deduplicationId}`, ID_LENGTH))
}

export function withKey(add: Add, { id, ttl, keepLastIfActive }: DeduplicationOptions): Add {
  return {
    ...add,
    unless: {
      note: keyOf(id),
      ...(ttl !== undefined && ttl > 0 && !keepLastIfActive && { forMs: Math.ceil(ttl) }),
    },
  }
}

export function adding(link: Link, linkTo: LinkTo, queueKey: string) {
  /** Those that read before they write, by their keys. They would only make each other begin again. */
  const turns = new KeyedSemaphore(1)
  const order = new GroupOrder()

  /** Returns a function that adds the job. So all of a bulk are checked before any is added. */
  function prepared(job: JobJson, plain: Add): Soon<() => Promise<string>> {
    if (job.parent) return preparedChild(linkTo, queueKey, job, plain.id)
    return preparedAlone(job, plain)
  }

  function preparedAlone(job: JobJson, plain: Add): () => Promise<string> {
    const rule = job.opts.deduplication
    const add = rule ? withKey(plain, rule) : plain
    if (rule && (rule.extend || rule.replace || rule.keepLastIfActive || rule.reschedule))
      return () =>
        order.addAfterReading(add.key, before =>
          turns.run(rule.id, async () => {
            await before
            return addByRule(link, job, add, rule)
          }),
        )
    return () =>
      order.add(add.key, () => link.tryChange('send', { add })).then(result => succeeded(result).id!)
  }

  return {
    addJob: (job, id) => Promise.resolve(after(prepared(job, addOf(job, id)), add => add())),

    async addJobs(entries, onJobAdded) {
      const adds = entries.map(({ job, jobId }) => addOf(job, jobId))
      const preparing = allOf(entries.map(({ job }, i) => prepared(job, adds[i]!)))
      const all = preparing instanceof Promise ? await preparing : preparing
      if (adds.some(mayBeTooLarge))
        await requireFit(adds.map((add, i) => ({ link, add, which: `at index ${i}` })))
      const settled = await Promise.allSettled(
        all.map(async (add, i) => {
          const id = await add()
          onJobAdded?.(i, id)
          return id
        }),
      )
      return settled.map(one => {
        if (one.status === 'rejected') throw bulkError(settled, one.reason)
        return one.value
      })
    },

    getDeduplicationJobId: async id => (await link.note(keyOf(id)))?.value ?? null,

    removeDeduplicationKey: (id, jobId) => removeKey(link, id, jobId),

    async deleteDeduplicationKey(id) {
      const key = await link.note(keyOf(id))
      return key === null ? 0 : removeKey(link, id, key.value)
    },
  } satisfies Partial<IQueueBackend>
}

export async function removeKey(link: Link, id: string, jobId: string): Promise<number> {
  const changes = [keyOf(id), successorNoteName(id)].map(name => ({ note: { name, value: null } }))
  return (await link.changeIf('manage', { ifNotes: [{ name: keyOf(id), value: jobId }] }, changes)) === null
    ? 0
    : 1
}

async function addByRule(link: Link, job: JobJson, add: Add, rule: DeduplicationOptions): Promise<string> {
  // One that an earlier job with this key has left would run behind this newer job.
  const noSuccessor = { note: { name: successorNoteName(rule.id), value: null } }
  for (;;) {
    const key = await link.note(keyOf(rule.id))
    const isKnown = key !== null && add.id !== undefined && (await link.status(add.id)) !== null
    const { conditions, changes } =
      key === null || isKnown
        ? {
            conditions: {},
            changes: [...(key === null && rule.keepLastIfActive ? [noSuccessor] : []), { add }],
          }
        : await stepFor(link, key, job, add, rule)
    const results = await link.changeIf(
      'manage',
      { ...conditions, ifNotes: [{ name: keyOf(rule.id), value: key?.value ?? null }] },
      changes,
    )
    if (results !== null) return results.at(-1)!.id!
  }
}

/** Says what to do with a job whose key another one has. The last change is its add, which tells of a duplicate. */
async function stepFor(
  link: Link,
  key: ReadNote,
  job: NewJob,
  add: Add,
  rule: DeduplicationOptions,
): Promise<Step> {
  const { name, value: id, leftMs: keyLeftMs } = key
  const status = await link.status(id)
  const conditions = { ifJobs: [{ id, state: status?.state ?? null }] }
  // A job that sleeps or waits for a signal is in the middle of its work.
  const state = status?.wait === undefined ? status?.state : 'active'
  const { forMs } = add.unless!
  if (rule.replace && state === 'delayed') {
    // Unless it is extended, the key keeps its end.
    const leftMs =
      keyLeftMs === null || forMs === undefined || rule.extend
        ? forMs
        : Math.max(1, Math.min(forMs, keyLeftMs))
    const unless = { note: name, ...(leftMs !== undefined && { forMs: leftMs }) }
    const gone = [name, successorNoteName(rule.id)].map(one => ({ note: { name: one, value: null } }))
    const eventFields = { deduplicationId: `${rule.id}`, deduplicatedJobId: id }
    return { conditions, changes: [{ remove: { id } }, ...gone, { add: { ...add, unless, eventFields } }] }
  }
  const changes: Change[] = []
  if (rule.keepLastIfActive && state === 'active') changes.push(successorNote(rule.id, job))
  else if (rule.extend && !rule.replace && forMs !== undefined)
    changes.push({ note: { name, value: id, forMs } })
  if (rule.reschedule && !rule.replace && state === 'delayed')
    changes.push({
      move: { id, delayMs: delayMsOf(job.opts.delay ?? 0), fields: { delay: `${job.opts.delay ?? 0}` } },
    })
  // On Redis no event tells of a job that could not replace another, unless it is kept for later.
  const isSilent = rule.replace && changes.length === 0
  return {
    conditions,
    changes: [...changes, { add: isSilent ? { ...add, eventFields: { isSilent: 'true' } } : add }],
  }
}
