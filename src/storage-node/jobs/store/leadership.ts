import { within } from '../../../shared/io/clock.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'
import type { QueueLogLeader } from '../log/queue-log-leader.ts'

/** If a replica takes longer than this to answer, the leader proves its leadership with a commit instead. */
const ASK_MS = 250

export function serveLeaderEpochs({ peers, clusterView }: Broker): void {
  peers.serve(messages.askLeaderEpoch, async ({ topicId }) => {
    const row = clusterView.image.topicById(topicId)?.rows[0]
    return { leaderEpoch: row === undefined ? -1 : clusterView.image.partition(row).leaderEpoch }
  })
}

/**
 * Resolves with true if no other leader can have accepted a write before this call. Any new leader is one of
 * the replicas, and it accepts no write before its own metadata shows the new leader epoch. Resolves with
 * false if only a commit can settle the question.
 */
export async function isStillLeader(
  { clusterView, peerClient, timeouts }: Broker,
  queueLog: QueueLogLeader,
): Promise<boolean> {
  const { image, brokerId: own } = clusterView
  const { topicId, leaderEpoch } = queueLog.hosted
  const row = image.topicById(topicId)?.rows[0]
  if (row === undefined) return false
  const { replicas, isr } = image.partition(row)
  // A fenced replica outside the ISR need not be asked, because only this leader can add it back to the ISR.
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
