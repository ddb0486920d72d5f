// The tree of a flow, as the leaders of its queues tell it.

import { displayNameOf, isQueueOfBullmq } from 'dmq-wire/base/bullmq-names'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { Child, FlowJob } from 'dmq-wire/rest/flow-schemas'
import { foundJobOf } from 'dmq-wire/rest/found-job'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Unknown } from '../../broker/peer-client.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { logOfQueue } from '../log/log-of-queue.ts'
import { statusesNotServed } from './faults.ts'
import type { JobAccess } from './record-access.ts'

const JOBS_MAX = 200
const CHILDREN_MAX = 20
/** Of many children, those that hold up their parent come first. */
const SHOWN_FIRST = ['failed', 'open', 'ignored', 'completed'] as const

type Node = { job: FlowJob; readonly below: Node[] }

export type TreePermissions = {
  readonly seesStatuses: (queue: string) => boolean
  readonly seesContent: (queue: string) => boolean
}

/** It looks level by level, so a wide flow shows all of its upper levels. */
export async function flowTreeOf(
  access: JobAccess,
  queue: string,
  job: { readonly id: string } | { readonly runId: string },
  rights: TreePermissions,
): Promise<FlowJob[]> {
  const tree = new FlowWalk(access, rights)
  const queueLog = logOfQueue(access.node.image, queue)
  const body = 'id' in job ? { ids: [job.id], withNamesakes: true } : { runIds: [job.runId] }
  const answer = queueLog && (await access.jobs.leaders.ask('read', queueLog, { body }))
  if (answer === UNKNOWN) throw statusesNotServed({ name: queueLogNameOf(queue) })
  const status = answer?.jobs[0]
  if (status == null) return []
  const root: Node = { job: tree.jobOf(queue, status, 0), below: [] }
  const open = [root]
  for (const node of open) {
    const limit = Math.min(CHILDREN_MAX, JOBS_MAX - open.length)
    if (node.job.children === 0 || limit === 0) continue
    node.below.push(...(await tree.childrenOf(node.job, limit)).map(job => ({ job, below: [] })))
    node.job = { ...node.job, shownChildren: node.below.length }
    open.push(...node.below)
  }
  const flat = ({ job, below }: Node): FlowJob[] => [job, ...below.flatMap(flat)]
  return flat({ ...root, job: { ...root.job, id: status.givenId ?? status.id } })
}

class FlowWalk {
  readonly #access: JobAccess
  readonly #rights: TreePermissions
  /** The queues that have not answered. Each would take its whole timeout again. */
  readonly #silent = new Set<string>()
  /** Of the jobs that are set aside. */
  readonly #givenIds = new Map<string, string>()

  constructor(access: JobAccess, rights: TreePermissions) {
    this.#access = access
    this.#rights = rights
  }

  async statuses(queue: string, ids: string[]): Promise<(JobStatus | null | Unknown)[]> {
    const { node, jobs } = this.#access
    const queueLog = logOfQueue(node.image, queue)
    if (!this.#rights.seesStatuses(queue) || this.#silent.has(queue)) return ids.map(() => UNKNOWN)
    if (queueLog === null) return ids.map(() => null)
    const all: (JobStatus | null | Unknown)[] = []
    // Large results end a response early.
    while (all.length < ids.length) {
      const answer = await jobs.leaders.ask('read', queueLog, { body: { ids: ids.slice(all.length) } })
      if (answer === UNKNOWN) this.#silent.add(queue)
      all.push(...(answer === UNKNOWN ? ids.slice(all.length).map((): Unknown => UNKNOWN) : answer.jobs))
    }
    return all
  }

  jobOf(queue: string, status: JobStatus, level: number): FlowJob {
    const { id, givenId, name, children } = status
    if (givenId !== undefined) this.#givenIds.set(id, givenId)
    const { open = 0, completed = 0, ignored = 0, failed = 0 } = children ?? {}
    const found = foundJobOf(status)
    const seesContent = this.#rights.seesContent(queue)
    return {
      ...this.#placeOf(queue, id, level),
      name: seesContent ? name : null,
      phase: found.phase,
      reason: seesContent && status.state !== 'completed' ? found.reason : null,
      children: open + completed + ignored + failed,
      openChildren: open,
    }
  }

  #placeOf(queue: string, id: string, level: number) {
    const rules = shareRulesOf(this.#access.node.image.cluster, queue)
    const isBullmq = isQueueOfBullmq(queue, rules)
    return {
      queue,
      id,
      level,
      displayName: isBullmq ? displayNameOf(queue) : queue,
      isAwaited: false,
      ...(rules.isPaused && { isQueuePaused: true }),
      shownChildren: 0,
    }
  }

  async childrenOf(parent: FlowJob, limit: number): Promise<FlowJob[]> {
    const { node, jobs } = this.#access
    const queueLog = logOfQueue(node.image, parent.queue)
    const links: Child[] = []
    for (const state of parent.children <= limit ? [undefined] : SHOWN_FIRST) {
      const body = { id: parent.id, limit: limit - links.length, ...(state && { state }) }
      const page =
        queueLog === null || body.limit === 0
          ? UNKNOWN
          : await jobs.leaders.ask('children', queueLog, { body })
      if (typeof page === 'string') break
      links.push(...page.children)
    }
    const statuses = new Map<Child, JobStatus | null | Unknown>()
    for (const [queue, own] of Map.groupBy(links, ({ queue }) => queue)) {
      const ids = own.map(({ id }) => id)
      for (const [i, status] of (await this.statuses(queue, ids)).entries()) statuses.set(own[i]!, status)
    }
    return links.map(link => {
      const status = statuses.get(link)!
      // Another job may have its id by now.
      const isOwn =
        status !== UNKNOWN &&
        status?.parent?.id === (this.#givenIds.get(parent.id) ?? parent.id) &&
        status.parent.queue === parent.queue
      const isAwaited = link.state === 'open'
      if (isOwn) return { ...this.jobOf(link.queue, status, parent.level + 1), isAwaited }
      return {
        ...this.#placeOf(link.queue, link.id, parent.level + 1),
        isAwaited,
        name: null,
        phase: phaseByLink(link, status === UNKNOWN),
        reason: this.#rights.seesContent(parent.queue) ? link.reason : null,
        children: 0,
        openChildren: 0,
      }
    })
  }
}

function phaseByLink({ state, hasFailed }: Child, isUnknown: boolean): FlowJob['phase'] {
  if (state === 'completed') return state
  if (hasFailed) return isUnknown ? 'dead' : 'removed'
  return isUnknown ? 'unknown' : 'unsent'
}
