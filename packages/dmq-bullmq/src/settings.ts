// What holds for a whole queue: its pause, its limits, and what BullMQ notes about it.

import type { IQueueBackend } from 'bullmq'
import { commandLine } from 'dmq-wire/base/command-line'
import { keyed } from 'dmq-wire/rest/client/keyed-request'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import { STATUS_STATES, WAITING_CHILDREN, WINDOW_NOTES } from 'dmq-wire/rest/status-limits'
import { CHANGE_MS, QueueError } from '../../dmq-queue/src/internal.ts'
import { removeAll } from './job-changes.ts'
import type { Fields } from './job-json.ts'
import type { Link } from './link.ts'

const META = 'meta'

/** As Redis tells the life of a key: -2 if no window is open. With `max`: 0 unless so many jobs have begun in it. */
export async function windowLeftMs(link: Link, max?: number): Promise<number> {
  const open = await link.note(WINDOW_NOTES.count)
  if (max !== undefined && Number(open?.value ?? 0) < max) return 0
  return open === null ? -2 : Math.max(1, open.leftMs!)
}

export function settings(link: Link) {
  const stored = async (): Promise<Fields> => JSON.parse((await link.note(META))?.value ?? '{}')

  async function fieldsOf(names: readonly string[] | null): Promise<Fields> {
    const isOfQueue = (name: string): boolean => name === 'paused' || name === 'concurrency'
    const [fields, queue] = await Promise.all([
      names?.every(isOfQueue) ? {} : stored(),
      names?.some(isOfQueue) === false ? null : link.describe(),
    ])
    // An operator or a restore may have changed these two, so only the queue itself knows them.
    const maxRunning = queue?.settings?.maxRunning
    return {
      ...fields,
      ...(queue?.isPaused && { paused: '1' }),
      ...(maxRunning != null && { concurrency: `${maxRunning}` }),
    }
  }

  /** Writes only what differs: each Queue tells its version when it is made. Resolves with how many fields have come or gone. */
  async function changeFields(changeOf: (before: Fields) => Fields): Promise<number> {
    for (;;) {
      const value = (await link.note(META))?.value ?? null
      const before: Fields = JSON.parse(value ?? '{}')
      const after = changeOf(before)
      if (JSON.stringify(after) === JSON.stringify(before)) return 0
      const rule =
        after.max && after.duration
          ? JSON.stringify({ max: Math.floor(+after.max), ms: Math.floor(+after.duration) })
          : null
      const changes = [
        { note: { name: META, value: JSON.stringify(after) } },
        { note: { name: WINDOW_NOTES.rule, value: rule } },
      ]
      if ((await link.changeIf('manage', { ifNotes: [{ name: META, value }] }, changes)) !== null)
        return Math.abs(Object.keys(after).length - Object.keys(before).length)
    }
  }

  /** 0: no limit. Resolves with 1 if a limit has come or gone. */
  async function limitRunning(maxRunning: number): Promise<number> {
    const { settings } = await link.describe()
    const before = settings?.maxRunning ?? 0
    if (before === maxRunning) return 0
    if (settings?.areLimitsPinned)
      throw new QueueError(
        'INVALID_CONFIG',
        `an operator has pinned the limits of ${link.queue}. They are changed with: ${commandLine('queue limit', [link.queue], { '--max-running': maxRunning })}`,
      )
    await link.limit({ maxRunning })
    return Number(before === 0 || maxRunning === 0)
  }

  async function setPaused(isPaused: boolean): Promise<void> {
    const route = isPaused ? routes.pauseQueueAtStorage : routes.resumeQueueAtStorage
    await link.ask('configure', keyed(requestOf(route, { params: link.params })), CHANGE_MS)
  }

  return {
    async pause(isPaused) {
      await setPaused(isPaused)
      await link.tell(isPaused ? 'paused' : 'resumed')
    },

    async setQueueMeta({ concurrency, ...others }) {
      const given = Object.fromEntries(Object.entries(others).map(([name, value]) => [name, `${value}`]))
      const limits = concurrency === undefined ? 0 : await limitRunning(Number(concurrency))
      return limits + (await changeFields(before => ({ ...before, ...given })))
    },
    async removeQueueMetaFields(names) {
      const limits = names.includes('concurrency') ? await limitRunning(0) : 0
      const without = (before: Fields): Fields =>
        Object.fromEntries(Object.entries(before).filter(([name]) => !names.includes(name)))
      return limits + (await changeFields(without))
    },
    getQueueMeta: () => fieldsOf(null),
    getQueueMetaField: async name => (await fieldsOf([name]))[name] ?? null,
    getQueueMetaFields: names => fieldsOf(names).then(fields => names.map(name => fields[name] ?? null)),
    hasQueueMetaField: async name => (await fieldsOf([name]))[name] !== undefined,

    async isMaxed() {
      const [{ counts }, { concurrency }] = await Promise.all([link.read({}), fieldsOf(['concurrency'])])
      return counts.active >= Number(concurrency)
    },

    async setRateLimit(ms) {
      await link.change('manage', {
        note: {
          name: WINDOW_NOTES.count,
          value: `${Number.MAX_SAFE_INTEGER}`,
          forMs: Math.max(0, Math.ceil(ms) || 0),
        },
      })
    },

    async removeRateLimitKey() {
      const wasOpen = (await windowLeftMs(link)) > 0
      await link.change('manage', { note: { name: WINDOW_NOTES.count, value: null } })
      return Number(wasOpen)
    },

    getRateLimitTtl: async max => windowLeftMs(link, max || Number((await stored()).max) || undefined),

    // The queue itself stays, since workers may wait at it. BullMQ has paused it before this call.
    async obliterate({ force }) {
      if (!force && (await link.read({})).counts.active > 0)
        throw new Error('Cannot obliterate queue with active jobs')
      if (!(await link.describe()).settings?.areLimitsPinned) await limitRunning(0)
      for (let from = 0, left = 1; left > 0;) {
        const { count, passed } = await link.change('manage', { removeNotes: { from } })
        left = count!
        from = passed!
      }
      for (const state of STATUS_STATES) await removeAll(link, { state })
      // Their children are in other queues, or they would have gone with those.
      if ((await link.read({})).counts.waitingChildren) await removeAll(link, { state: WAITING_CHILDREN })
      // Records of other senders have no status while they wait.
      if ((await link.describe()).lag > 0)
        await link.ask(
          'manage',
          requestOf(routes.purgeQueueAtStorage, { params: link.params, body: {} }),
          CHANGE_MS,
        )
      await link.change('manage', { count: { lastId: 0 } })
      await setPaused(false)
      return 0
    },
  } satisfies Partial<IQueueBackend>
}
