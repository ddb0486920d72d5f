import { within } from '../../../shared/io/clock.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'
import type { ScheduleLeader } from '../log/schedule-leader.ts'

/** If a replica takes longer, a commit proves the same. */
const ASK_MS = 250

export function serveLeaderEpochs({ peers, clusterView }: Broker): void {
  peers.serve(messages.askLeaderEpoch, async ({ topicId }) => {
    const row = clusterView.image.topicById(topicId)?.rows[0]
    return { leaderEpoch: row === undefined ? -1 : clusterView.image.partition(row).leaderEpoch }
  })
}

/**
 * Resolves with true if no other leader can have taken a write before this call. A successor is one of the replicas, and takes none
 * before its metadata has its epoch. False: that is not known without a commit.
 */
export async function isStillLeader(
  { clusterView, peerClient, timeouts }: Broker,
  schedule: ScheduleLeader,
): Promise<boolean> {
  const { image, brokerId: own } = clusterView
  const { topicId, leaderEpoch } = schedule.held
  const row = image.topicById(topicId)?.rows[0]
  if (row === undefined) return false
  const { replicas, isr } = image.partition(row)
  // A fenced replica outside the ISR comes back into it only by this leader's word.
  const others = replicas.filter(
    (id, i) => id !== own && (image.isActive(id) || Math.floor(isr / 2 ** i) % 2 === 1),
  )
  const responses = await Promise.all(
    others.map(id =>
      within(peerClient.ask(id, messages.askLeaderEpoch, { topicId }), ASK_MS, timeouts, null),
    ),
  )
  return responses.every(response => response?.leaderEpoch === leaderEpoch)
}
