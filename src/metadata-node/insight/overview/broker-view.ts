import { DmqError } from 'dmq-wire/base/errors'
import type { Broker } from '../../../shared/metadata/broker.ts'
import { lateForMs, latenessText } from '../../controller/brokers/lateness.ts'
import { diskUsedPercent } from '../figures/disk-use.ts'
import { drainStateOf, type Heard } from '../servers/drain-state.ts'
import type { NodeParts } from './node-parts.ts'

/** Returns a broker as the contract shows it: the image's row, its number of replicas, and its last heartbeat (which the controller knows). */
export function brokerView(
  context: NodeParts,
  broker: Broker,
  counts = context.metadata.image.replicaCounts(),
) {
  const brokers = context.controller.dutiesOrNull?.brokers
  const ageMs = brokers?.heardAgeMs(broker.brokerId) ?? null
  const held = counts.get(broker.brokerId)
  // These name partitions, and may be very long.
  const { missingDisks: _, strayLogs: __, ...row } = broker
  const resources = context.controller.resourcesOf(broker)

  return {
    ...row,
    drain: broker.drain && {
      ...broker.drain,
      state: drainStateOf(context.metadata.image, broker, heardAt(context)),
    },
    resources,
    diskUsedPercent: diskUsedPercent(resources),
    ...statusView(context, broker),
    health: brokers?.sessions.reportOf(broker.brokerId)?.health ?? null,
    lastHeartbeatAt: ageMs === null ? null : Math.round(context.clock.epoch() - ageMs),
    leaders: held?.leaders ?? 0,
    replicas: held?.replicas ?? 0,
  }
}

export function heardAt({ controller, metadata }: Pick<NodeParts, 'controller' | 'metadata'>): Heard {
  const isLate = (broker: Broker): boolean => controller.dutiesOrNull?.brokers.lateness(broker) != null
  const late = metadata.image.brokers().filter(isLate)
  return { late: late.map(({ brokerId }) => brokerId), resourcesOf: controller.resourcesOf }
}

/** Returns the status, with its reason and its time. A late broker has none of these from the image: only the controller knows that it is late. */
function statusView({ controller, clock }: NodeParts, broker: Broker) {
  const { status, statusReason, statusSince } = broker
  const lateness = controller.dutiesOrNull?.brokers.lateness(broker) ?? null
  if (lateness === null) return { status, statusReason, statusSince }
  return {
    status: 'UNREACHABLE',
    statusReason: latenessText(lateness),
    statusSince: Math.round(clock.epoch() - lateForMs(lateness)),
  }
}

export function brokerViews(context: NodeParts) {
  const counts = context.metadata.image.replicaCounts()
  return context.metadata.image.brokers().map(broker => brokerView(context, broker, counts))
}

/** Throws UNKNOWN_BROKER. */
export function knownBroker(context: NodeParts, brokerId: number) {
  const broker = context.metadata.image.broker(brokerId)
  if (broker === undefined) throw new DmqError('UNKNOWN_BROKER', `broker ${brokerId} is not registered`)
  return brokerView(context, broker)
}
