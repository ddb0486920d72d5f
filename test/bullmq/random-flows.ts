// Random calls on flows over two queues, for `beside-redis.outside.test.ts`. Jobs are fetched by hand.

import { Chance } from '../harness/chance.ts'
import { HOUR_MS } from '../queue-client/scene.ts'
import type { Application } from './application.ts'

const STATES = ['waiting', 'prioritized', 'waiting-children', 'active', 'completed', 'failed'] as const
const IF_FAILED = [
  'failParentOnFailure',
  'continueParentOnFailure',
  'ignoreDependencyOnFailure',
  'removeDependencyOnFailure',
] as const

/** Two of these with one seed make the same calls, as long as they get the same answers. */
export class RandomFlows {
  readonly #chance: Chance
  readonly #flows: any
  readonly #queues: any[]
  readonly #workers: any[]
  readonly #added: { readonly queue: any; readonly id: string }[] = []
  readonly #held: any[] = []

  constructor(app: Application, name: string, seed: number) {
    this.#chance = new Chance(seed)
    this.#flows = app.flows()
    this.#queues = ['a', 'b'].map(suffix => app.queue(`${name}-${suffix}`))
    this.#workers = this.#queues.map(queue => app.worker(queue.name, null, { lockDuration: HOUR_MS }))
  }

  /** Resolves with the name of the call, and with its answer or error. */
  async step(): Promise<[string, unknown]> {
    const calls = Object.entries(this.#calls()).flatMap(([what, [weight, call]]) =>
      Array(weight).fill([what, call]),
    )
    const [what, call] = this.#added.length === 0 ? calls[0] : this.#chance.pick(calls)
    return [what, await Promise.try(call).catch(error => `${error.code} ${error.message}`)]
  }

  /** Resolves with a line for each job, by queue and state. Waiting jobs are in their order. */
  async jobs(): Promise<Record<string, string[]>> {
    const lists = this.#queues.flatMap(queue =>
      STATES.map(async state => {
        const lines = await Promise.all((await queue.getJobs([state], 0, -1, true)).map(lineOf))
        return [`${queue.name} ${state}`, state === 'waiting' ? lines : lines.sort()]
      }),
    )
    return Object.fromEntries(await Promise.all(lists))
  }

  #calls(): Record<string, [weight: number, call: () => unknown]> {
    const chance = this.#chance
    const onSome = (act: (job: any, queue: any) => unknown) => async () => {
      const { queue, id } = chance.pick(this.#added.slice(-12))
      const job = await queue.getJob(id)
      return [id, job && (await act(job, queue))]
    }
    const onHeld = (act: (job: any) => unknown) => async () => {
      if (this.#held.length === 0) return null
      const [job] = this.#held.splice(chance.between(0, this.#held.length - 1), 1)
      await act(job)
      return job.id
    }
    const retryFailed = async () => {
      const failed = await chance.pick(this.#queues).getFailed()
      const job = chance.pick(failed.sort((a: any, b: any) => a.id.localeCompare(b.id))) as any
      return [job?.id, await job?.retry()]
    }
    return {
      add: [3, () => this.#add()],
      take: [12, () => this.#take()],
      complete: [5, onHeld(job => job.moveToCompleted({ of: job.id }, job.token, false))],
      fail: [5, onHeld(job => job.moveToFailed(new Error(`no ${job.id}`), job.token, false))],
      retry: [2, retryFailed],
      rerun: [
        1,
        onSome(
          async job => (await job.isCompleted()) && job.parentKey === undefined && job.retry('completed'),
        ),
      ],
      addChild: [4, () => this.#addChild()],
      wait: [3, onHeld(async job => (await job.moveToWaitingChildren(job.token)) || this.#held.push(job))],
      remove: [1, onSome((job, queue) => queue.remove(job.id, { removeChildren: chance.happens(0.7) }))],
      detach: [1, onSome(job => job.removeChildDependency())],
      dependencies: [2, onSome(job => job.data.isParent && dependenciesOf(job))],
      tree: [1, onSome(({ id, queueName }) => this.#flows.getFlow({ id, queueName }).then(treeOf))],
    }
  }

  async #add(): Promise<unknown> {
    const tree = this.#node(0)
    await this.#flows.add(tree)
    return JSON.stringify(tree)
  }

  /** A running job adds a child with one of two ids. Redis counts such a child twice, so its parent's counts are not compared. */
  async #addChild(): Promise<unknown> {
    const chance = this.#chance
    const parent = chance.pick(this.#held.filter(({ data }) => !data.isParent && !data.isLate))
    if (parent === undefined) return null
    const n = chance.between(0, 1)
    const opts = {
      jobId: `of-${parent.id}-${n}`,
      parent: { id: parent.id, queue: parent.queueQualifiedName },
      removeOnComplete: chance.happens(0.7),
      ...(chance.happens(0.5) && { removeOnFail: true, ignoreDependencyOnFailure: true }),
    }
    return (await this.#queues[n].add('late', { isLate: true }, opts)).id
  }

  #node(level: number): object {
    const chance = this.#chance
    const [queue, id] = [chance.pick(this.#queues), `j${this.#added.length}`]
    this.#added.push({ queue, id })
    const length = level === 0 || (level === 1 && chance.happens(0.3)) ? chance.between(1, 3 - level) : 0
    const opts = {
      jobId: id,
      // On DMQ only the children of one parent arrive in a certain order.
      ...(level === 2 && { priority: this.#added.length }),
      ...(level > 0 && chance.happens(0.8) && { [chance.pick(IF_FAILED)]: true }),
      ...(chance.happens(0.15) && { attempts: 2 }),
    }
    const children = Array.from({ length }, () => this.#node(level + 1))
    return { name: id, queueName: queue.name, data: { isParent: length > 0 }, opts, children }
  }

  async #take(): Promise<unknown> {
    const job = await this.#chance.pick(this.#workers).getNextJob('token', { block: false })
    if (job !== undefined) this.#held.push(job)
    return job && [job.id, job.deferredFailure]
  }
}

async function lineOf(job: any): Promise<string> {
  const { id, parentKey, attemptsMade, failedReason } = job
  const counts = job.data.isParent && !job.finishedOn ? await job.getDependenciesCount() : {}
  return JSON.stringify([id, parentKey, attemptsMade, failedReason, Object.entries(counts).sort()])
}

/** Redis's sets have no order. */
async function dependenciesOf(job: any): Promise<unknown> {
  const { unprocessed, failed, ...others } = await job.getDependencies()
  return {
    ...others,
    unprocessed: unprocessed.sort(),
    failed: failed.sort(),
    values: await job.getChildrenValues(),
    failures: await job.getIgnoredChildrenFailures(),
  }
}

function treeOf(node: any): string {
  const children = node?.job.data.isParent ? (node.children ?? []) : []
  return `${node?.job.id}(${children.map(treeOf).sort()})`
}
