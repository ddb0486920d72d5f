import type { Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import type { BrokerView } from 'dmq-wire/rest/broker-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { ClusterSummary } from '../../../shared/protocol/rest/schemas.ts'
import type { StorageHealth } from '../../../shared/protocol/rest/storage-health.ts'
import { listenerFault } from '../../../shared/protocol/rest/texts/listener-fault.ts'
import { readAtController } from '../controller-read.ts'
import { clusterOptions, inSession } from '../session.ts'
import { sheet } from '../table.ts'
import { isGhost } from '../views.ts'

const STATUSES = ['ONLINE', 'UNREACHABLE', 'DRAINING', 'SHUTTING_DOWN', 'OFFLINE']

export function cluster(program: Command): void {
  clusterOptions(program.command('cluster'))
    .description('show the cluster in a few lines; as JSON, with all topics and partitions')
    .addHelpText('after', '\nExamples:\n  dmq cluster\n  dmq cluster --json')
    .action(async ({ json }: { json?: boolean }, command: Command) => {
      await inSession(command, async session => {
        if (json === true)
          return session.print(await readAtController(session, requestOf(routes.describeCluster)), () => '')
        const summary = await readAtController(session, requestOf(routes.summarizeCluster))
        session.print(summary, () => clusterText(summary))
      })
    })
}

function clusterText({
  clusterId,
  controllerId,
  version,
  brokers,
  topics,
  partitions,
}: ClusterSummary): string {
  const { total, leaderless, underReplicated, moving, waitingToMove } = partitions
  const running = brokers.filter(({ status }) => status !== 'OFFLINE')
  const isDeaf = running.length > 0 && running.every(({ listeners }) => listeners.length === 0)
  return sheet([
    ['cluster', clusterId],
    [
      'controller',
      controllerId === null ? 'none: an election is under way' : `metadata node ${controllerId}`,
    ],
    ['metadata version', version],
    ['brokers', brokersText(brokers)],
    ...brokers.flatMap(broker => troubleRows(broker, running)),
    ...(isDeaf ? [['Kafka clients', 'are not served: no storage node has --kafka-port'] as const] : []),
    ['topics', topics],
    [
      'partitions',
      `${total}, ${leaderless} without a leader, ${underReplicated} under-replicated, ${movesText(moving, waitingToMove)}`,
    ],
  ])
}

/** Says why a broker cannot write or read, or cannot be reached. */
function troubleRows(broker: BrokerView, running: readonly BrokerView[]): [string, string][] {
  const { brokerId, status, fault, health } = broker
  if (status === 'OFFLINE') return []
  const told = (health?.records ?? {}) as StorageHealth
  const { reason } = fault ?? told.fault ?? {}
  const texts = [
    ...[listenerFault(broker, running)].filter(text => text !== null),
    ...(reason === undefined ? [] : [`takes no records: ${reason}`]),
    ...(told.damaged === undefined
      ? []
      : [`has damaged records in ${counted(told.damaged.count, 'partition')}`]),
  ]
  return texts.map(text => [`broker ${brokerId}`, `${text} (dmq explain broker ${brokerId})`])
}

function movesText(moving: number, waiting: number): string {
  return waiting === 0 ? `${moving} being moved` : `${moving} being moved, ${waiting} waiting to be`
}

/** Shows `6, 4 ONLINE, 1 DRAINING, 1 OFFLINE`, and how many of them hold nothing. */
function brokersText(brokers: readonly BrokerView[]): string {
  const counts = STATUSES.map(status => ({
    status,
    count: brokers.filter(broker => broker.status === status).length,
  }))
  const shown = counts.filter(({ status, count }) => count > 0 || status === 'ONLINE')
  const ghosts = brokers.filter(isGhost).length
  const named = shown.map(({ status, count }) => `${count} ${status}`).join(', ')
  return `${brokers.length}, ${named}${ghosts === 0 ? '' : ` (${ghosts} of them holding nothing)`}`
}
