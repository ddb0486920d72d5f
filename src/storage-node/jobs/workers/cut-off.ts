import { DmqError } from 'dmq-wire/base/errors'
import { timeoutOf, within } from '../../../shared/io/clock.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'

const PROBE_MS = 1_000

/**
 * Throws if the cluster may go on without this node, which then must not say that a queue has no jobs. To lack a controller is not
 * enough: queues are served while all metadata nodes are down. So the other brokers are asked whether the queue has a later leader.
 */
export async function requireInTouch(
  { clusterView, peerClient, clock }: Broker,
  queue: string,
  log: Topic,
): Promise<void> {
  const { image, brokerId: own } = clusterView
  const { leaderEpoch } = image.partition(log.rows[0]!)
  const others = image.brokers().filter(({ brokerId }) => brokerId !== own && image.isActive(brokerId))
  const responses = await Promise.all(
    others.map(({ brokerId }) =>
      within(
        peerClient.ask(brokerId, messages.askLeaderEpoch, { topicId: log.id }),
        timeoutOf(clock, PROBE_MS),
        clock,
        null,
      ),
    ),
  )
  const isAlone = others.length > 0 && responses.every(response => response === null)
  const isReplaced = responses.some(response => response !== null && response.leaderEpoch > leaderEpoch)
  if (clusterView.lacksController && (isAlone || isReplaced))
    throw new DmqError(
      'COORDINATOR_NOT_AVAILABLE',
      `broker ${own} is cut off from the cluster, and cannot tell whether the queue ${queue} has jobs. Ask another node`,
      { isCutOff: true },
    )
}
