// What is read of jobs and of their queue.

import type { IQueueBackend } from 'bullmq'
import type { TrackedCounts } from 'dmq-wire/rest/job-read-schemas'
import type { AnyState } from 'dmq-wire/rest/status-limits'
import { ALL_STATES, anyStateOf, STATUS_LIMITS, WAITING_CHILDREN } from 'dmq-wire/rest/status-limits'
import { textOf, throughOutages } from '../../dmq-queue/src/internal.ts'
import { jobJsonOf, priorityOf } from './job-json.ts'
import { isPossibleId, type Link } from './link.ts'
import { clientList } from './presence.ts'
import { announceWait } from './waits.ts'

/** Null: no job is ever in that state, such as `paused`. */
export function stateNamed(name: string): AnyState | null {
  return ALL_STATES.find(state => state === (name === 'wait' ? 'waiting' : name)) ?? null
}

function countIn(counts: TrackedCounts, state: AnyState): number {
  return state === WAITING_CHILDREN ? (counts.waitingChildren ?? 0) : counts[state]
}

/** Returns the first index of a range, and the one behind its last. As in Redis, negative ones count from the end. */
export function rangeOf(start: number, end: number, length: number): readonly [from: number, end: number] {
  const indexOf = (given: number): number => Math.floor(given < 0 ? length + given : given)
  return [Math.max(0, indexOf(start)), Math.max(0, Math.min(length, indexOf(end) + 1))]
}

export function lookups(link: Link, clientName: string) {
  async function idsIn(state: AnyState, start: number, end: number, isReversed: boolean): Promise<string[]> {
    const isCounted = start < 0 || end < -1
    const length = isCounted ? countIn((await link.read({})).counts, state) : Number.MAX_SAFE_INTEGER
    const [first, last] = rangeOf(start, end, length)
    const ids: string[] = []
    for (let from = first; from < last; from = first + ids.length) {
      const { jobs, counts } = await link.read({
        page: { state, from, limit: Math.min(STATUS_LIMITS.page, last - from), isReversed },
      })
      ids.push(...jobs.map(job => job!.id))
      if (jobs.length === 0 || first + ids.length >= countIn(counts, state)) break
    }
    return ids
  }

  const stateOf = async (id: string): Promise<AnyState | undefined> => {
    const status = await link.status(id)
    return status === null ? undefined : anyStateOf(status)
  }

  return {
    async getJobData(id) {
      const status = await link.status(id)
      return status === null ? undefined : jobJsonOf(status, status.data!)
    },

    getState: async id => (await stateOf(id)) ?? 'unknown',

    isJobInState: async (name, id) => (await stateOf(id)) === stateNamed(name),

    async getJobLogs(id, start, end, isAscending) {
      const { log = [] } = isPossibleId(`${id}`) ? await link.read({ log: { id: `${id}` } }) : {}
      return {
        logs: (isAscending ? log : log.toReversed()).slice(...rangeOf(start, end, log.length)),
        count: log.length,
      }
    },

    async getCounts(types, dueBy) {
      const { counts, due, sortedNoteCount } = await link.read(
        dueBy === undefined ? {} : { dueBy: await link.clusterTimeOf(dueBy) },
      )
      const all = { ...counts, delayed: due ?? counts.delayed }
      return types.map(type =>
        type === 'repeat' ? sortedNoteCount : stateNamed(type) === null ? 0 : countIn(all, stateNamed(type)!),
      )
    },

    getCountsPerPriority: async priorities =>
      (await link.read({ priorities: priorities.map(priorityOf) })).priorities!,

    async getRanges(types, start = 0, end = 1, isAscending = false) {
      const lists = types.map(async type => {
        const state = stateNamed(type)
        const ids = state === null ? [] : await idsIn(state, start, end, !isAscending)
        // BullMQ reverses these two, since Redis has them the other way round.
        return isAscending && (state === 'waiting' || state === 'active') ? ids.reverse() : ids
      })
      return Promise.all(lists) as Promise<[string][]>
    },

    async getMetrics(type, start = 0, end = -1) {
      const { counts, metrics } = await link.read({ metrics: type })
      if (metrics === undefined) return [[`${counts[`${type}Total`]}`], [], 0]
      const { count, minuteAt, countBefore, points } = metrics
      const data = points.slice(...rangeOf(start, end, points.length))
      return [[count, minuteAt, countBefore].map(String), data.map(String), points.length]
    },

    getClientList: async () => [await clientList(link, clientName)],
  } satisfies Partial<IQueueBackend>
}

export function finishedLookup(link: Link, qualifiedName: string, closing: AbortSignal) {
  return {
    async isFinished(id, withValue) {
      // Before the status is read, so that no gap falls between the two.
      const takeBack = withValue ? announceWait(link.queue, `${id}`) : null
      // `waitUntilFinished` asks where no error is caught, and one would end the process. -1 fails only that wait.
      const status = await (withValue
        ? throughOutages(() => link.status(id), closing).catch(textOf)
        : link.status(id))
      if (typeof status === 'string' || status === null || ['completed', 'failed'].includes(status.state))
        takeBack?.()
      if (typeof status === 'string') return [-1, status]
      const { returnvalue = '', failedReason = '' } = status === null ? {} : jobJsonOf(status, status.data!)
      const outcomes: Record<string, [number, string]> = {
        completed: [1, returnvalue],
        failed: [2, failedReason],
      }
      const outcome: [number, string] =
        status === null
          ? [-1, `Missing key for job ${qualifiedName}:${id}. isFinished`]
          : (outcomes[status.state] ?? [0, ''])
      return withValue ? outcome : outcome[0]
    },
  } satisfies Partial<IQueueBackend>
}
