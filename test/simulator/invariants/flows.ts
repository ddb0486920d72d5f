import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import type { Child } from 'dmq-wire/rest/flow-schemas'
import { excused } from '../excuses.ts'
import { violated } from './violation.ts'

export type Flow = {
  readonly root: FlowJob
  /** True once jobs of it may have been removed. A retry adds those again, with all that is below them. */
  isPruned: boolean
  /** True: no retry need complete it, since its root or the ids of its jobs may be gone or taken. */
  isBroken: boolean
  /** True once a parent may have been removed, so that no cancel need reach the jobs below it. */
  hasOrphans: boolean
  /** True: a retry by an id has had no response, and may take effect at any later time. */
  isRetryInDoubt: boolean
  /** When a cancel of its root was confirmed. Infinite: never, or one of its jobs was retried by its id since. */
  cancelledAt: number
  readonly sentAt: number
}

export type FlowJob = {
  readonly queue: string
  readonly id: string
  readonly ifFailed: Child['ifFailed']
  /** Those that it was added with. */
  readonly children: readonly FlowJob[]
  readonly addsChildren: boolean
}

type Seen = {
  readonly job: FlowJob
  readonly flow: Flow
  readonly parent: Seen | undefined
  runId?: string | undefined
  /** The results with which workers have tried to complete it. */
  readonly successes: Set<string>
  /** When its completion was confirmed, by the clock of the world. */
  completedAt: number
}

/** Judges when the jobs of flows run, and what parents are told of their children. */
export class FlowInvariants {
  readonly flows: Flow[] = []
  readonly #jobs = new Map<string, Seen>()
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  adding(root: FlowJob, isBroken: boolean): void {
    const flow = {
      root,
      isPruned: isBroken,
      isBroken,
      hasOrphans: false,
      isRetryInDoubt: false,
      cancelledAt: Number.POSITIVE_INFINITY,
      sentAt: this.#now(),
    }
    this.flows.push(flow)
    this.#note(root, flow)
  }

  addingBelow(parentId: string, child: FlowJob): void {
    this.#note(child, this.flowOf(parentId), this.#jobs.get(parentId))
  }

  #note(job: FlowJob, flow: Flow, parent?: Seen): void {
    this.#jobs.set(job.id, { job, flow, parent, successes: new Set(), completedAt: Number.POSITIVE_INFINITY })
    for (const child of job.children) this.#note(child, flow, this.#jobs.get(job.id))
  }

  job(id: string): FlowJob {
    return this.#jobs.get(id)!.job
  }

  flowOf(id: string): Flow {
    return this.#jobs.get(id)!.flow
  }

  completing(id: string, result: string): void {
    this.#jobs.get(id)!.successes.add(result)
  }

  completed(id: string): void {
    const seen = this.#jobs.get(id)!
    seen.completedAt = Math.min(seen.completedAt, this.#now())
  }

  isCompleted(id: string): boolean {
    return this.#jobs.get(id)!.completedAt < Number.POSITIVE_INFINITY
  }

  /** True if a cancel must stop this job. It passes only links that are there, and a completed parent need not be kept. */
  isCancelled(id: string): boolean {
    const { job, flow, parent } = this.#jobs.get(id)!
    if (parent === undefined)
      return (
        flow.cancelledAt < Number.POSITIVE_INFINITY &&
        !excused('cancel-meets-late-retry', flow.isRetryInDoubt, id)
      )
    const mayBeCutOff =
      flow.hasOrphans || flow.isBroken || job.ifFailed === 'drop' || parent.successes.size > 0
    return this.isCancelled(parent.job.id) && !excused('cancel-misses-orphan', mayBeCutOff, id)
  }

  hasRunId(id: string, runId: string | undefined): void {
    const seen = this.#jobs.get(id)!
    seen.runId ??= runId
    if (runId !== seen.runId) violated('Q29', `${id} has the runId ${runId}, and had ${seen.runId}`)
  }

  runIdOf(id: string): string | undefined {
    return this.#jobs.get(id)!.runId
  }

  began(id: string, askedAt: number): void {
    const { job, flow, completedAt } = this.#jobs.get(id)!
    if (job === flow.root && askedAt > flow.cancelledAt && this.isCancelled(id))
      violated('Q28', `${id} begins at ${askedAt}, and was cancelled by ${flow.cancelledAt}`)
    if (askedAt > completedAt && !excused('pruned-job-runs-again', flow.isPruned, id))
      violated('Q25', `${id} begins at ${askedAt}, and was completed by ${completedAt}`)
    for (const child of job.children)
      if (isNeeded(child) && this.#jobs.get(child.id)!.successes.size === 0)
        violated('Q23', `${id} runs, and no worker has completed its child ${child.id}`)
  }

  /** `all`: what a job that runs is told. */
  toldOf(id: string, all: readonly Child[]): void {
    const { job, flow } = this.#jobs.get(id)!
    const told = all.map(child => child.id)
    const kept = job.children.filter(child => child.ifFailed !== 'drop' || told.includes(child.id))
    if (kept.some((child, i) => child.id !== told[i]))
      violated('Q23', `${id} is told of [${told}], and has the children [${kept.map(child => child.id)}]`)
    for (const child of all) {
      const isTrue =
        child.state === 'completed'
          ? this.#jobs.get(child.id)!.successes.has(child.result ?? '')
          : // A child that has failed, and was ignored, may have been retried since.
            !isNeeded(child) || excused('pruned-child-is-open', flow.isPruned, child.id)
      if (!isTrue) violated('Q23', `${id} runs, and is told ${JSON.stringify(child)}`)
    }
  }
}

function isNeeded({ ifFailed }: Pick<Child, 'ifFailed'>): boolean {
  return ifFailed === 'failParent' || ifFailed === 'wait'
}

export function jobsIn(job: FlowJob): FlowJob[] {
  return [job, ...job.children.flatMap(jobsIn)]
}

export function runIdIn(headers: readonly { readonly name: string; readonly value: unknown }[]): string {
  return `${headers.findLast(({ name }) => name === SCHEDULE_HEADERS.runId)!.value}`
}
