import { ACKNOWLEDGE_RESULTS, OUTCOMES, REOPEN_RESULTS } from '../../../shared/protocol/peers/job-codes.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { PeerClient, Unknown } from '../../broker/peer-client.ts'
import { RETRY_TIMEOUT_MS, UNKNOWN } from '../../broker/peer-client.ts'
import type { Outcome } from '../../queues/acknowledgements.ts'
import type { Receipt } from './receipt.ts'

export type Acknowledgement = Receipt & Outcome & { readonly type: (typeof OUTCOMES)[number] }
export type AcknowledgeResult = (typeof ACKNOWLEDGE_RESULTS)[number]
export type ReopenResult = (typeof REOPEN_RESULTS)[number]

/** Nobody waits for the jobs of a call to be given back, and their locks may last for hours. */
const GIVE_BACK_TIMEOUT_MS = 120_000

/** Brings what workers and operators say of jobs to the leaders of their partitions. All of it may be repeated. */
export class Leaders {
  readonly #client: PeerClient

  constructor(client: PeerClient) {
    this.#client = client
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
      resultsOf: ({ results }) => results.map(code => ACKNOWLEDGE_RESULTS[code]!),
      ifDeleted: 'lockLost',
      isPartial,
    })
  }

  /** Gives back what a worker holds in a topic; with `call`, only what that has got. */
  async giveBack(
    request: Omit<RequestIn<typeof messages.giveBackJobs>, 'partitions'>,
    partitions: readonly number[],
  ): Promise<'done' | Unknown> {
    const results = await this.#client.askLeaders(
      partitions.map(partition => ({ topicId: request.topicId, partition })),
      {
        message: messages.giveBackJobs,
        requestOf: own => ({ ...request, partitions: own.map(({ partition }) => partition) }),
        resultsOf: (response, own) => {
          const done = new Set(response.partitions)
          return own.map(({ partition }): 'done' | Unknown => (done.has(partition) ? 'done' : UNKNOWN))
        },
        ifDeleted: 'done',
        timeoutMs: request.call === null ? RETRY_TIMEOUT_MS : GIVE_BACK_TIMEOUT_MS,
      },
    )
    return results.includes(UNKNOWN) ? UNKNOWN : 'done'
  }

  /** Makes finished records available again for this group. */
  reopen(group: string, all: RequestIn<typeof messages.reopenJobs>['jobs']): Promise<ReopenResult[]> {
    return this.#client.askLeaders(all, {
      message: messages.reopenJobs,
      requestOf: jobs => ({ group, jobs }),
      resultsOf: ({ results }) => results.map(code => REOPEN_RESULTS[code]!),
      ifDeleted: 'deleted',
    })
  }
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
}: Acknowledgement) {
  return { topicId, partition, offset, stateEpoch, lock, type: OUTCOMES.indexOf(type), delayMs, reason }
}
