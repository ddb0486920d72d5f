import { DmqError } from '../../../shared/base/errors.ts'
import { timeoutOf, within } from '../../../shared/io/clock.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'

const PROBE_MS = 1_000

/**
 * Throws if the cluster may go on without this node, which then must not say that a queue has no jobs. To lack a controller is not
 * enough: queues are served while all metadata nodes are down. So the other brokers are asked what they lead.
 */
export async function requireInTouch(
  { clusterView, peerClient, clock }: Broker,
  { group, topicId }: { readonly group: string; readonly topicId: string },
): Promise<void> {
  const { image, brokerId: own } = clusterView
  const rows = image.topicById(topicId)?.rows ?? []
  const ledHere = new Set([...rows.keys()].filter(id => image.partition(rows[id]!).leader === own))
  const others = image.brokers().filter(({ brokerId }) => brokerId !== own && image.isActive(brokerId))
  const probe = { group, topicId, worker: '', request: '', wakes: -1, ageMs: 0 }
  const responses = await Promise.all(
    others.map(({ brokerId }) =>
      within(peerClient.ask(brokerId, messages.pollJobs, probe), timeoutOf(clock, PROBE_MS), clock, null),
    ),
  )
  const isAlone = others.length > 0 && responses.every(response => response === null)
  const isReplaced = responses.some(response =>
    response?.partitions.some(({ partition }) => ledHere.has(partition)),
  )
  if (clusterView.lacksController && (isAlone || isReplaced))
    throw new DmqError(
      'COORDINATOR_NOT_AVAILABLE',
      `broker ${own} is cut off from the cluster, and cannot tell whether the queue ${group} has jobs. Ask another node`,
      { isCutOff: true },
    )
}
