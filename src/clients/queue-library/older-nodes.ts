// What the library does at the nodes of earlier releases. `older-lists.ts` has their lists of jobs.

import type { ChangedJobs } from '../../shared/protocol/rest/bulk-schemas.ts'
import { needsUpgrade } from '../../shared/protocol/rest/client/newer-settings.ts'
import type { FindJobQuery, FoundJobs } from '../../shared/protocol/rest/one-job-schemas.ts'
import { requestOf } from '../../shared/protocol/rest/request.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { lackingRightIn } from '../../shared/protocol/rest/texts/lacking-right.ts'
import { QueueError } from './errors.ts'
import type { Nodes } from './nodes.ts'
import type { Queue } from './types.ts'
import type { Verdict } from './verdicts.ts'

/** What a connection knows of its cluster's `metadata.version`. No route tells that to a mere sender, but from 20 on each queue tells its limit. */
export class ClusterLevel {
  /** True: the cluster takes flows, `lifo` and metrics. False: it has not said so yet. */
  hasFlows = false
  readonly #nodes: Nodes

  constructor(nodes: Nodes) {
    this.#nodes = nodes
  }

  /** Null: the cluster is below level 20, or the queue has no schedule. `ifDenied`: what happens if the user may not send. */
  async jobBytesMax(groupId: string, ifDenied: 'null' | 'fails' = 'null'): Promise<number | null> {
    const request = requestOf(routes.changeTrackedJobs, { params: { groupId }, body: { changes: [] } })
    try {
      const { jobBytesMax = null } = (await this.#nodes.retry(ask => ask({ ...request, isIdempotent: true })))
        .body
      this.hasFlows ||= jobBytesMax !== null
      return jobBytesMax
    } catch (error) {
      const { code, message } = error as QueueError
      // A node of 0.6 takes no request without changes, and wants the permission for all of them first.
      if (code === 'INVALID_REQUEST') return null
      if (code === 'TOPIC_AUTHORIZATION_FAILED' && (ifDenied === 'null' || !lackingRightIn(message).isWrite))
        return null
      throw error
    }
  }

  /** For one flow, a node of 0.6 would refuse the whole request, which other jobs share. `what` ends with its verb. */
  async requireFlows(queue: string, what: string): Promise<void> {
    if ((await this.jobBytesMax(queue, 'fails')) === null)
      throw new QueueError(
        'UNSUPPORTED',
        `${what} metadata.version 20, and a direct queue. Upgrade the nodes, and run: dmq features upgrade`,
      )
  }
}

export function tooOld(message: string, cause: unknown): QueueError {
  return new QueueError('UNSUPPORTED', message, { cause })
}

/** For `catch`. */
export function keysNeedUpgrade(error: unknown): never {
  throw (error as QueueError).code === 'NOT_FOUND'
    ? tooOld(needsUpgrade('calls for keys need'), error)
    : error
}

/** A node of 0.5 refuses `first`, and searches on for all jobs with the id. Nor does it say which of its searches has ended early. */
export async function findFirst(
  ask: (query: FindJobQuery) => Promise<FoundJobs>,
  query: FindJobQuery,
): Promise<FoundJobs> {
  const found = await ask('id' in query ? { ...query, first: true } : query).catch(error =>
    error.code === 'INVALID_REQUEST' && 'id' in query ? ask(query) : Promise.reject(error),
  )
  return { ...found, mayHaveMissed: found.mayHaveMissed ?? found.searchedBackTo != null }
}

/** A storage node of release 0.7 drops dead jobs only one by one. */
export async function removeDead(
  queue: Queue<unknown>,
  key: string | undefined,
): Promise<Omit<ChangedJobs, 'next'>> {
  let changed = 0
  for await (const { id, partition, offset } of queue.jobs({ state: 'dead', key }))
    changed += Number(await queue.remove(offset === null ? id! : { partition: partition!, offset }))
  return { changed, spared: 0 }
}

/** A node of 0.7 cannot be told why a result is missing. */
export function withoutResultError(verdict: Verdict): Verdict {
  return 'resultError' in verdict ? { type: 'accept' } : verdict
}

export function withoutHold(verdict: Verdict): Verdict {
  if (verdict.type !== 'release') return verdict
  const { holdsQueue: _, holdsKey: __, ...rest } = verdict
  return rest
}
