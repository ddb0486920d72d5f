// What BullMQ reads of a job's children, and how it takes them away.

import type { IQueueBackend } from 'bullmq'
import type { ChildState } from 'dmq-wire/rest/flow-limits'
import type { Child } from 'dmq-wire/rest/flow-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { parsed } from '../../../dmq-queue/src/internal.ts'
import { jobJsonOf } from '../job-json.ts'
import type { Link } from '../link.ts'
import { jobKeyOf, queueKeyOf } from '../names.ts'
import { missingJob, missingParent } from '../refusals.ts'
import type { LinkTo } from './add-flow.ts'

/** BullMQ's words for the states of children. */
const STATES = { processed: 'completed', unprocessed: 'open', ignored: 'ignored', failed: 'failed' } as const
const PAGE = 20

type Kind = keyof typeof STATES
type Page = { readonly children: readonly Child[]; readonly total: number }

async function childrenOf(
  link: Link,
  id: string,
  state: ChildState,
  skip = 0,
  count = Number.POSITIVE_INFINITY,
): Promise<Page> {
  const children: Child[] = []
  for (let after: number | undefined; ;) {
    const limit = Math.max(1, Math.min(STATUS_LIMITS.page, count - children.length))
    const page = await link.children({
      id: `${id}`,
      state,
      limit,
      ...(after === undefined ? { skip } : { after }),
    })
    children.push(...page.children)
    if (page.next === null || children.length >= count)
      return { children: children.slice(0, count), total: page.total }
    after = page.next
  }
}

function statusesOf(linkTo: LinkTo, children: readonly Child[]): Promise<(JobStatus | null)[]> {
  return Promise.all(children.map(child => linkTo(queueKeyOf(child)).status(child.id)))
}

/** True if a worker runs one of the descendants that the job waits for. */
export async function hasRunningDescendant(
  linkTo: LinkTo,
  link: Link,
  { id, children }: JobStatus,
): Promise<boolean> {
  if (!children?.open) return false
  const open = (await childrenOf(link, id, 'open')).children
  const statuses = await statusesOf(linkTo, open)
  if (statuses.some(status => status?.state === 'active')) return true
  for (const [i, status] of statuses.entries())
    if (status !== null && (await hasRunningDescendant(linkTo, linkTo(queueKeyOf(open[i]!)), status)))
      return true
  return false
}

export function dependencies(link: Link, linkTo: LinkTo, queueKey: string) {
  const byKey = <T>({ children }: Page, of: (child: Child) => T): Record<string, T> =>
    Object.fromEntries(children.map(child => [jobKeyOf(child), of(child)]))
  const resultOf = ({ result }: Child): string => result ?? 'null'
  const reasonOf = ({ reason }: Child): string => reason ?? ''
  const shown = (kind: Kind, page: Page): unknown => {
    if (kind === 'processed') return byKey(page, child => parsed(resultOf(child), JSON.parse))
    return kind === 'ignored' ? byKey(page, reasonOf) : page.children.map(jobKeyOf)
  }

  return {
    getDependencyCounts: (id, kinds) =>
      Promise.all(
        kinds.map(async kind => (await childrenOf(link, id, STATES[kind as Kind] ?? 'failed', 0, 0)).total),
      ),

    async getDependencies(id, asked = {}) {
      const all = Object.keys(STATES) as Kind[]
      const paged = all.filter(kind => asked[kind])
      const parts = (paged.length === 0 ? all : paged).map(async kind => {
        if (paged.length === 0) return { [kind]: shown(kind, await childrenOf(link, id, STATES[kind])) }
        const { cursor = 0, count = PAGE } = asked[kind]!
        const page = await childrenOf(link, id, STATES[kind], cursor, count)
        // As in Redis, a scan ends with the cursor 0, and a range of failed children goes on counting.
        const next = kind === 'failed' || cursor + count < page.total ? cursor + count : 0
        return { [kind]: shown(kind, page), [`next${kind[0]!.toUpperCase()}${kind.slice(1)}Cursor`]: next }
      })
      return Object.assign({}, ...(await Promise.all(parts)))
    },

    getProcessedChildrenValues: async id => byKey(await childrenOf(link, id, 'completed'), resultOf),
    getIgnoredChildrenFailures: async id => byKey(await childrenOf(link, id, 'ignored'), reasonOf),

    async paginate(key, { start, end, fetchJobs }) {
      const [, id, set] = /^(.*):(processed|dependencies)$/s.exec(key.slice(queueKey.length + 1)) ?? []
      if (id === undefined) return { cursor: '0', items: [], total: 0, jobs: [] }
      const isDone = set === 'processed'
      const count = end < 0 ? Number.POSITIVE_INFINITY : Math.max(0, end - start + 1)
      const { children, total } = await childrenOf(
        link,
        id,
        isDone ? 'completed' : 'open',
        Math.max(0, start),
        count,
      )
      const statuses = fetchJobs ? await statusesOf(linkTo, children) : []
      return {
        cursor: '0',
        items: children.map(child => ({
          id: jobKeyOf(child),
          ...(isDone && { v: parsed(resultOf(child), JSON.parse) }),
        })),
        total,
        jobs: statuses.flatMap(status => (status === null ? [] : jobJsonOf(status, status.data!))),
      }
    },

    async removeUnprocessedChildren(id) {
      if ((await link.status(id))?.children)
        await link.tryChange('manage', { cancel: { id, sparesRunning: true } })
    },

    async removeChildDependency(id, parentKey) {
      const command = 'removeChildDependency'
      const status = await link.status(id)
      if (status === null) throw missingJob(id, command)
      const { parent } = status
      const isThere = parent !== undefined && (await linkTo(queueKeyOf(parent)).status(parent.id)) !== null
      if (!isThere) throw missingParent(parentKey, command)
      return (await link.tryChange('manage', { detach: { id } })).count === 1
    },
  } satisfies Partial<IQueueBackend>
}
