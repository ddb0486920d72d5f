import type { Progress } from './progress.ts'
import type { Queues } from './queues.ts'
import { topicsOf } from './topics-of.ts'
import type { ClusterOptions, QueueOptions, RecordsQuery, TopicOptions, Within } from './types.ts'

export type First = Pick<ClusterOptions, 'topics' | 'queues'>

/** The methods of a cluster that are the same for nodes in a thread and in processes. */
export abstract class ClusterCalls {
  protected abstract readonly progress: Progress
  protected abstract readonly queues: Queues

  abstract createTopic(name: string, spec: TopicOptions): Promise<void>

  protected async createFirst({ topics = {}, queues = {} }: First): Promise<void> {
    for (const [name, spec] of topicsOf(topics)) await this.createTopic(name, spec)
    for (const [name, spec] of Object.entries(queues)) await this.createQueue(name, spec)
  }

  consumed = (group: string, within: Within) => this.progress.consumed(group, within)

  assigned = (group: string, query: Within & { readonly members?: number }) =>
    this.progress.assigned(group, query)

  committed = (group: string) => this.progress.committed(group)

  settled = (within: Within) => this.progress.settled(within)

  createQueue = (name: string, spec: QueueOptions) => this.queues.create(name, spec)

  jobs = (queue: string) => this.queues.jobs(queue)

  drained = (queue: string, within: Within) => this.queues.drained(queue, within)

  idle = (queue: string | undefined, within: Within) => this.queues.idle(queue, within)

  deadLetters = (queue: string, query: RecordsQuery) => this.queues.deadLetters(queue, query)
}
