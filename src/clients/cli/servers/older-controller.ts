import { counted } from '../../../shared/base/counted.ts'
import type { RestClient } from '../../../shared/protocol/rest/client.ts'
import type { QuorumView } from '../../../shared/protocol/rest/raft-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { SILENT_MS } from '../quorum-read.ts'

/** A controller of release 0.3 or earlier does not judge its servers. An upgrade begins under one, so its other routes must do. */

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
