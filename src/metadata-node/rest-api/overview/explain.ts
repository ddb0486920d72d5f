import { DmqError } from 'dmq-wire/base/errors'
import { nameIn } from 'dmq-wire/rest/named-path'
import { inSteps, nextTurn } from '../../../shared/io/in-steps.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { storageHealthIn } from '../../../shared/protocol/rest/storage-health.ts'
import { explainBroker } from '../../insight/explain/explain-broker.ts'
import { explainGroup } from '../../insight/explain/explain-group.ts'
import { explainPartition } from '../../insight/explain/explain-partition.ts'
import { explainShareGroup } from '../../insight/explain/explain-share-group.ts'
import type { Finding } from '../../insight/explain/finding.ts'
import { removalEntry } from '../../insight/explain/past.ts'
import { recoveryVerdicts } from '../../insight/explain/restore-findings.ts'
import { lostTransaction } from '../../insight/explain/storage-findings.ts'
import { heardAt } from '../../insight/overview/broker-view.ts'
import { drainReport } from '../../insight/servers/drain-state.ts'
import { groupWithLag } from '../clients/consumer-groups.ts'
import { awaitFreshness, type Context, metadataEndpoint, monitorEndpoint } from '../context.ts'
import { findingsOfQueue } from '../queues/explain-queue.ts'
import { knownPartition } from '../topics/known-partition.ts'
import { logsOf, lostTransactionsIn } from '../topics/logs.ts'

export const handleExplainBroker = metadataEndpoint(
  routes.explainBroker,
  async (context, { params, query }) => {
    await awaitFreshness(context, query)
    const { controller } = context
    const drained = knownBroker(context, params.brokerId)
    const progress = drainReport(context.metadata.image, drained, heardAt(context))

    // The next step looks at all replicas of the broker once more.
    await nextTurn(context.clock)

    const { image, history } = context.metadata
    const broker = knownBroker(context, params.brokerId)
    // Heartbeats are heard at the controller alone.
    const lateness = controller.dutiesOrNull?.brokers.lateness(broker) ?? null
    const health = storageHealthIn(
      controller.dutiesOrNull?.brokers.sessions.reportOf(broker.brokerId)?.health,
    )
    const findings = await inSteps(
      explainBroker(image, history, broker, { lateness, health, progress }),
      context.clock,
    )
    return { version: image.version, findings }
  },
)

export const handleExplainPartition = metadataEndpoint(
  routes.explainPartition,
  async (context, { params, query }) => {
    await awaitFreshness(context, query)
    const named = { topic: params.topic, partition: params.id }
    const [atLeader] = await logsOf(context, [named])
    const [recovery] = (await recoveryVerdicts(context, [named])).values()
    const { image, history } = context.metadata
    return {
      version: image.version,
      findings: explainPartition(image, history, knownPartition(context, params), { ...atLeader, recovery }),
    }
  },
)

export const handleExplainGroup = monitorEndpoint(
  routes.explainGroup,
  async (context, { params, query, caller }) => {
    const groupId = nameIn(params.groupId, query)
    const group = await groupWithLag(context, groupId, caller).catch(error => {
      if (error instanceof DmqError && error.details?.isQueue === true) return null
      throw error
    })
    if (group === null) {
      const findings = await findingsOfQueue(context, groupId, caller)
      return { version: context.metadata.image.version, findings }
    }
    const behind = group.offsets
      .filter(({ lag }) => lag !== 0)
      .map(({ topic, partition }) => ({ topic, partition }))
    const lostIn = await lostTransactionsIn(context, behind)
    const lost = behind.flatMap(place =>
      lostIn(place).map(one => lostTransaction(`${place.topic}-${place.partition}`, one)),
    )

    const { image, history } = context.metadata
    const uncommitted = group.uncommitted?.length ?? 0
    // Offsets that were committed for a topic stay for a while when it is deleted.
    const whyNoLeader = (topic: string, id: number): Finding[] =>
      image.topic(topic) === undefined
        ? []
        : explainPartition(image, history, knownPartition(context, { topic, id }))
    const findings = group.share
      ? explainShareGroup(group, image, whyNoLeader)
      : explainGroup({ ...group, uncommitted, now: context.clock.epoch() }, whyNoLeader)
    return { version: image.version, findings: [...lost, ...findings] }
  },
)

function knownBroker({ metadata: { image, history } }: Context, brokerId: number): Broker {
  const broker = image.broker(brokerId)
  if (broker !== undefined) return broker
  const removed = removalEntry(history, brokerId)
  const since = removed === null ? '' : `: it was removed at version ${removed.version}`
  throw new DmqError('UNKNOWN_BROKER', `broker ${brokerId} is not registered${since}`)
}
