// Adding jobs, with BullMQ's modes of deduplication. The key of a deduplication is a note that has the id of its job.

import type { DeduplicationOptions, IQueueBackend, JobJson } from 'bullmq'
import { TRACKED_LIMITS } from '../../shared/protocol/rest/tracked-limits.ts'
import type { Change, ChangeOf, Note } from '../../shared/protocol/rest/tracked-schemas.ts'
import { addOf, delayMsOf, type NewJob, within } from './job-json.ts'
import type { Conditions, Link } from './link.ts'
import { Turns } from './turns.ts'

const KEY = 'deduplication '
const ID_LENGTH = 900

type Add = ChangeOf<'add'>
type Step = { readonly conditions: Conditions; readonly changes: Change[] }

export function keyOf(deduplicationId: string): string {
  return `${KEY}${within('deduplication id', `${deduplicationId}`, ID_LENGTH)}`
}

export function deduplicationIdIn(note: string): string | null {
  return note.startsWith(KEY) ? note.slice(KEY.length) : null
}

/** Has the job that is added when the active one with this key has finished. */
export function successorOf(deduplicationId: string): string {
  return `successor ${deduplicationId}`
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

export function adding(link: Link) {
  /** Those that read before they write, by their keys. They would only make each other begin again. */
  const turns = new Turns()

  /** Returns a function that adds the job. So all of a bulk are checked before any is added. */
  function prepared(job: JobJson, id: string | undefined): () => Promise<string> {
    const rule = job.opts.deduplication
    const add = rule ? withKey(addOf(job, id), rule) : addOf(job, id)
    if (rule && (rule.extend || rule.replace || rule.keepLastIfActive || rule.reschedule))
      return () => turns.take(rule.id, () => addByRule(link, job, add, rule))
    return async () => (await link.change('send', { add })).id!
  }

  return {
    addJob: async (job, id) => prepared(job, id)(),

    async addJobs(entries, onJobAdded) {
      const all = entries.map(({ job, jobId }) => prepared(job, jobId))
      const settled = await Promise.allSettled(
        all.map(async (add, i) => {
          const id = await add()
          onJobAdded?.(i, id)
          return id
        }),
      )
      return settled.map(one => {
        if (one.status === 'rejected') throw one.reason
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
  const changes = [keyOf(id), successorOf(id)].map(name => ({ note: { name, value: null } }))
  return (await link.changeIf('manage', { ifNotes: [{ name: keyOf(id), value: jobId }] }, changes)) === null
    ? 0
    : 1
}

async function addByRule(link: Link, job: JobJson, add: Add, rule: DeduplicationOptions): Promise<string> {
  for (;;) {
    const key = await link.note(keyOf(rule.id))
    const isKnown = key !== null && add.id !== undefined && (await link.status(add.id)) !== null
    const { conditions, changes } =
      key === null || isKnown
        ? { conditions: {}, changes: [{ add }] }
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
  key: Note,
  job: NewJob,
  add: Add,
  rule: DeduplicationOptions,
): Promise<Step> {
  const { name, value: id, expiresAt } = key
  const state = (await link.status(id))?.state ?? null
  const conditions = { ifJobs: [{ id, state }] }
  const { forMs } = add.unless!
  if (rule.replace && state === 'delayed') {
    // Unless it is extended, the key keeps its end.
    const leftMs =
      expiresAt === null || forMs === undefined || rule.extend
        ? forMs
        : Math.max(1, Math.min(forMs, expiresAt - Date.now()))
    const unless = { note: name, ...(leftMs !== undefined && { forMs: leftMs }) }
    const gone = [name, successorOf(rule.id)].map(one => ({ note: { name: one, value: null } }))
    const eventFields = { deduplicationId: `${rule.id}`, deduplicatedJobId: id }
    return { conditions, changes: [{ remove: { id } }, ...gone, { add: { ...add, unless, eventFields } }] }
  }
  const changes: Change[] = []
  if (rule.keepLastIfActive && state === 'active') {
    const { name: jobName, data, opts } = job
    changes.push({
      note: {
        name: successorOf(rule.id),
        value: within(
          'job that waits for the active one',
          JSON.stringify({ name: jobName, data, opts }),
          TRACKED_LIMITS.noteLength,
        ),
      },
    })
  } else if (rule.extend && !rule.replace && forMs !== undefined)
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
