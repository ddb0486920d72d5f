import type { TopicIdPartition } from '../../../shared/base/topic-partition.ts'
import type {
  ACKNOWLEDGE_RESULTS,
  CHANGE_RESULTS,
  FINISHED_RESULTS,
  JOB_ACTIONS,
  OUTCOMES,
  REOPEN_RESULTS,
} from '../../../shared/protocol/peers/job-codes.ts'
import type { PeerMessage, RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { PeerClient, Unknown } from '../../broker/peer-client.ts'
import { RETRY_TIMEOUT_MS, UNKNOWN } from '../../broker/peer-client.ts'
import type { Outcome } from '../../queues/acknowledgements.ts'
import type { Receipt } from './receipt.ts'

export type Acknowledgement = Receipt &
  Outcome & {
    readonly type: (typeof OUTCOMES)[number]
    readonly holdsQueue?: true
    /** Where the accepted record has become a job. */
  }
export type AcknowledgeResult = (typeof ACKNOWLEDGE_RESULTS)[number]
export type ReopenResult = (typeof REOPEN_RESULTS)[number]
export type JobAction = (typeof JOB_ACTIONS)[number]
export type ChangeResult = (typeof CHANGE_RESULTS)[number]
export type FinishedResult = (typeof FINISHED_RESULTS)[number]
export type JobPosition = TopicIdPartition & { readonly offset: number }

type Partitions = { readonly partitions: readonly number[] }
/** This node as a leader. */
type Here = { acknowledge(group: string, all: readonly Acknowledgement[]): Promise<AcknowledgeResult[]> }

/** Nobody waits for the jobs of a call to be given back, and their locks may last for hours. */
export const GIVE_BACK_TIMEOUT_MS = 120_000

/** Brings what workers and operators say of jobs to the leaders of their partitions. All of it may be repeated. */
export class Leaders {
  readonly #client: PeerClient
  readonly #here: Here

  constructor(client: PeerClient, here: Here) {
    this.#client = client
    this.#here = here
  }

  /** `isPartial`: the results of healthy partitions do not wait for one that has no leader. */
  acknowledge(
    group: string,
    all: readonly Acknowledgement[],
    isPartial = false,
  ): Promise<AcknowledgeResult[]> {
    return this.#client.askLeaders(all, {
      message: messages.acknowledgeJobs,
      requestOf: own => ({ group, jobs: own.map(wireFormOf) }),
      resultsOf: ({ results }) => results,
      here: own => this.#here.acknowledge(group, own),
      ifDeleted: 'lockLost',
      isPartial,
    })
  }

  /** Gives back what a worker holds in a topic; with `call`, only what that has got. */
  async giveBack(
    request: Omit<RequestIn<typeof messages.giveBackJobs>, 'partitions'>,
    partitions: readonly number[],
  ): Promise<'done' | Unknown> {
    const timeoutMs = request.call === null ? RETRY_TIMEOUT_MS : GIVE_BACK_TIMEOUT_MS
    const results = await this.#inPartitions(messages.giveBackJobs, { ...request, partitions }, { timeoutMs })
    return results.includes(UNKNOWN) ? UNKNOWN : 'done'
  }

  /** Makes finished records available again for this group. */
  reopen(group: string, all: RequestIn<typeof messages.reopenJobs>['jobs']): Promise<ReopenResult[]> {
    return this.#client.askLeaders(all, {
      message: messages.reopenJobs,
      requestOf: jobs => ({ group, jobs }),
      resultsOf: ({ results }) => results,
      ifDeleted: 'deleted',
    })
  }

  change(group: string, action: JobAction, all: readonly JobPosition[]): Promise<ChangeResult[]> {
    return this.#client.askLeaders(all, {
      message: messages.changeJobs,
      requestOf: jobs => ({ group, action, jobs, counts: true }),
      resultsOf: ({ results }) => results,
      ifDeleted: 'unchanged',
    })
  }

  /** Holds partitions of a queue, or ends their holds. `isPartial`: the others do not wait for one that has no leader. */
  hold(
    request: Omit<RequestIn<typeof messages.holdJobs>, 'partitions'>,
    partitions: readonly number[],
    isPartial = false,
  ): Promise<('done' | Unknown)[]> {
    return this.#inPartitions(messages.holdJobs, { ...request, partitions }, { isPartial })
  }

  /** Sends each leader the request with those of its partitions that it leads. A response names those in which it is done. */
  #inPartitions<Request extends Partitions & { readonly topicId: string }>(
    message: PeerMessage<Request, Partitions>,
    request: NoInfer<Request>,
    options: { readonly timeoutMs?: number; readonly isPartial?: boolean },
  ): Promise<('done' | Unknown)[]> {
    const items = request.partitions.map(partition => ({ topicId: request.topicId, partition }))
    return this.#client.askLeaders(items, {
      message,
      requestOf: own => ({ ...request, partitions: own.map(({ partition }) => partition) }),
      resultsOf: doneIn,
      ifDeleted: 'done',
      ...options,
    })
  }
}

/** Asks once whether a group has finished these jobs, since a schedule has other jobs to deliver meanwhile. */
export function askFinished(
  client: PeerClient,
  group: string,
  all: readonly JobPosition[],
): Promise<FinishedResult[]> {
  return client.askLeaders(all, {
    message: messages.checkFinished,
    requestOf: jobs => ({ group, jobs }),
    resultsOf: ({ results }) => results,
    ifDeleted: 'finished',
    timeoutMs: 0,
    isPartial: true,
  })
}

function doneIn(response: Partitions, own: readonly TopicIdPartition[]): ('done' | Unknown)[] {
  const done = new Set(response.partitions)
  return own.map(({ partition }) => (done.has(partition) ? 'done' : UNKNOWN))
}

function wireFormOf({
  topicId,
  partition,
  offset,
  stateEpoch,
  lock,
  type,
  delayMs = -1,
  reason = '',
  countsAs,
}: Acknowledgement) {
  return { topicId, partition, offset, stateEpoch, lock, type, delayMs, reason, countsAs }
}
