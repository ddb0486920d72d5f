// What the commands do at the nodes of earlier releases.

import { counted } from '../../shared/base/counted.ts'
import type { ChangedJobs } from '../../shared/protocol/rest/bulk-schemas.ts'
import type { Change } from '../../shared/protocol/rest/client/change-all.ts'
import type { RestClient } from '../../shared/protocol/rest/client/client.ts'
import { needsUpgrade } from '../../shared/protocol/rest/client/newer-settings.ts'
import { asFailure, RequestFailed } from '../../shared/protocol/rest/client/request-failed.ts'
import type { Phase } from '../../shared/protocol/rest/job-phases.ts'
import { LISTED_MAX } from '../../shared/protocol/rest/letter-schemas.ts'
import type { QuorumView } from '../../shared/protocol/rest/raft-schemas.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { NEXT_RUN } from '../../shared/protocol/rest/tracked-limits.ts'
import { countByReason, searchPage, takeDead } from './queues/many-jobs.ts'
import { SILENT_MS } from './quorum-read.ts'
import type { Session } from './session.ts'

export function tooOld(message: string, refusal: unknown): Error {
  return asFailure(refusal).reworded({ message })
}

function lacksRoute(error: unknown): boolean {
  return error instanceof RequestFailed && error.code === 'NOT_FOUND'
}

/** For `catch`, like the next three. */
export function nullIfNoRoute(error: unknown): null {
  if (lacksRoute(error)) return null
  throw error
}

export function keysNeedUpgrade(error: unknown): never {
  throw lacksRoute(error) ? tooOld(needsUpgrade('commands for keys need'), error) : error
}

export function searchNeedsUpgrade(error: unknown): never {
  const message =
    'to search jobs needs nodes of a release after 0.6: upgrade the cluster. Until then, dmq queue jobs lists jobs'
  throw lacksRoute(error) ? tooOld(message, error) : error
}

/** Nodes are asked in any order: one that is upgraded tells a level that the controller may not know. */
export function withOlderController(error: unknown): never {
  if (!(error instanceof RequestFailed) || !error.message.includes('this release supports')) throw error
  throw new RequestFailed(
    error.code,
    `${error.message}. That is the release of the controller: upgrade every node first`,
    error.details,
  )
}

// Nodes before release 0.8 have no request that changes dead jobs with the others, and no dry run of a change.

export async function changeDead(
  session: Session,
  groupId: string,
  { action, filter }: Change,
): Promise<Omit<ChangedJobs, 'next'>> {
  const {
    reopened,
    dropped = 0,
    deleted,
    unusable,
    idTaken = 0,
  } = await takeDead(session, groupId, {
    filter,
    ...(action !== 'retry' && { drop: true }),
  })
  return { changed: reopened + dropped, spared: 0, staysDead: { deleted, unusable, idTaken, stalled: null } }
}

export async function countFound(
  session: Session,
  groupId: string,
  { action, filter }: Change,
  state: Phase,
): Promise<Omit<ChangedJobs, 'next'>> {
  if (state === 'dead') return { changed: (await countByReason(session, groupId, filter)).count, spared: 0 }
  const found = { changed: 0, spared: 0 }
  let after: string | undefined
  do {
    const { jobs, next } = await searchPage(session, groupId, { ...filter, state, after, limit: LISTED_MAX })
    for (const { status } of jobs)
      found[action !== 'retry' && status?.fields[NEXT_RUN] ? 'spared' : 'changed'] += 1
    after = next ?? undefined
  } while (after !== undefined)
  return found
}

// A controller of release 0.3 or earlier does not judge its servers. An upgrade begins under one, so its other routes must do.

const NAMED_MAX = 5
const ALL = { limit: 10_000 }

export async function olderObstacles(
  client: RestClient,
  quorum: QuorumView,
  brokerId: number,
): Promise<string[]> {
  const { pairedMetadataServiceId: paired } = await client.call(routes.describeBroker, {
    params: { brokerId },
  })
  const plan = await client.call(routes.plan, { body: { action: 'lose-broker', brokerId } })
  const told = ({ count, first }: typeof plan.leaderless, what: string): string[] =>
    count === 0
      ? []
      : [`${counted(count, 'partition')} would ${what} (${first.slice(0, NAMED_MAX).join(', ')})`]

  const away = votersAway(quorum)
  const { length } = quorum.voters
  // The broker's pair is taken to share its machine. Without a pair, any voter may.
  const losesVoter = paired === null ? away.length > 0 : !away.includes(paired)
  const awayText = away.map(id => `, and metadata node ${id} is away`).join('')
  return [
    ...told(plan.leaderless, 'have no leader'),
    ...told(plan.underMinIsr, 'have too few replicas in sync for writes with acks=all'),
    ...(losesVoter && 2 * (length - away.length - 1) <= length
      ? [
          `the quorum cannot do without the metadata node of its machine: it has ${counted(length, 'voter')}${awayText}`,
        ]
      : []),
  ]
}

export async function olderTroubles(
  client: RestClient,
  quorum: QuorumView,
  first: number | null,
): Promise<string[]> {
  const { brokers } = await client.call(routes.listBrokers, { query: ALL })
  // Under dmq server, broker 100 + n has metadata node n. Its pair is another one when that has been away for a minute.
  const troubles = votersAway(quorum)
    .filter(id => id + 100 !== first)
    .map(id => `metadata node ${id} does not answer`)
  for (const { brokerId, status, drain, replicas } of brokers) {
    if (brokerId === first || (drain?.mode === 'DECOMMISSION' && replicas === 0)) continue
    if (status !== 'ONLINE' && status !== 'DRAINING') troubles.push(`broker ${brokerId} is ${status}`)
    else {
      const { findings } = await client.call(routes.explainBroker, { params: { brokerId } })
      troubles.push(...findings.filter(({ code }) => code === 'NOT_IN_SYNC').map(({ what }) => what))
    }
  }
  return troubles
}

function votersAway({ voters, nodeId }: QuorumView): number[] {
  return voters
    .filter(
      ({ id, matchIndex, lastContactMs }) =>
        id !== nodeId && (matchIndex === null || (lastContactMs ?? 0) > SILENT_MS),
    )
    .map(({ id }) => id)
}
