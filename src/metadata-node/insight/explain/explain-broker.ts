import { counted } from 'dmq-wire/base/counted'
import type { Broker } from '../../../shared/metadata/broker.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import type { StorageHealth } from '../../../shared/protocol/rest/storage-health.ts'
import { type Lateness, latenessText } from '../../controller/brokers/lateness.ts'
import type { History } from '../../history/history.ts'
import { type DrainReport, drainReport } from '../servers/drain-state.ts'
import { advice, dmq } from './advice.ts'
import { awayFinding } from './away.ts'
import { caseOf } from './case.ts'
import { drainFinding } from './drain-finding.ts'
import { type Finding, finding } from './finding.ts'
import { firstOf, type Held, heldBy, type Some } from './hosted-replicas.ts'
import { listenerFindings } from './listener-findings.ts'
import { whyDiskMissing } from './missing-disk.ts'
import { statusEntry } from './past.ts'
import { whyNotInSync } from './replica.ts'
import { storageFindings } from './storage-findings.ts'

export type Known = {
  /** Only the controller knows it. */
  readonly lateness?: Lateness | null
  readonly health?: StorageHealth | null
  /** Progress of a drain or a decommission. Default: as the image shows it. */
  readonly progress?: DrainReport
}

/** Explains everything that is not as it should be with a broker, and what it means for partitions; or says that all is well. Works in steps. */
export function* explainBroker(
  image: Image,
  history: History,
  broker: Broker,
  { lateness = null, health = null, progress = drainReport(image, broker) }: Known = {},
): Generator<void, Finding[]> {
  const held = yield* heldBy(image, broker.brokerId)
  const active = image.brokers().filter(({ brokerId }) => image.isActive(brokerId))
  const findings = [
    ...statusOf(image, history, broker),
    ...[whyDiskMissing(image, broker)].filter(one => one !== null),
    ...(lateness === null ? [] : [lateFinding(broker, lateness)]),
    ...(image.isActive(broker.brokerId)
      ? [...storageFindings(broker, health), ...listenerFindings(broker, active)]
      : []),
    ...(broker.drain === null ? [] : [drainFinding(progress)]),
    ...withoutLeader(image, broker, held),
    ...notInSync(image, history, broker, held),
    ...preferredElsewhere(image, broker, held),
  ]
  return findings.length > 0 ? findings : [healthy(history, broker, held)]
}

function isAre({ count }: Some): string {
  return count === 1 ? 'is' : 'are'
}

function statusOf(image: Image, history: History, broker: Broker): Finding[] {
  const { brokerId, status, drain } = broker
  if (image.isActive(brokerId)) return []
  const away = awayFinding(image, history, broker)
  // A broker that was emptied and stopped is not missed.
  const isOver = status === 'OFFLINE' && drain?.mode === 'DECOMMISSION' && holdsNothing(image, brokerId)
  return [isOver ? { ...away, ...advice`take it off the list: ${dmq('broker remove', [brokerId])}` } : away]
}

function holdsNothing(image: Image, brokerId: number): boolean {
  return image.rowsWithReplicaOn(brokerId).length === 0
}

function lateFinding({ brokerId }: Broker, lateness: Lateness): Finding {
  return finding('BROKER_LATE', `broker ${brokerId} is UNREACHABLE: ${latenessText(lateness)}`, {
    remedy: `look why heartbeats of broker ${brokerId} do not arrive: its process, its machine, the network`,
  })
}

/** Names the partitions that wait for this broker. The remedy is in the finding that says that the broker is away. */
function withoutLeader(image: Image, { brokerId }: Broker, { leaderless }: Held): Finding[] {
  if (leaderless.count === 0) return []
  const [wait, have] = leaderless.count === 1 ? ['waits', 'has'] : ['wait', 'have']
  const what = `${counted(leaderless.count, 'partition')} of broker ${brokerId} ${wait} for it, and ${have} no leader meanwhile`
  const names = leaderless.first.map(({ topicId, id }) => `${image.topicById(topicId)!.name}-${id}`)
  return [finding('WITHOUT_LEADER', `${what}: ${firstOf(names, leaderless.count)}`)]
}

/** Counts the replicas that are not in sync. While the broker is away, that needs no explanation. */
function notInSync(image: Image, history: History, { brokerId }: Broker, { outOfSync }: Held): Finding[] {
  if (outOfSync.count === 0) return []

  const because = image.isActive(brokerId)
    ? outOfSync.first.map(partition => {
        const topic = image.topicById(partition.topicId)!
        return whyNotInSync(caseOf(image, history, { topic, partition }), brokerId)
      })
    : []

  return [
    finding(
      'NOT_IN_SYNC',
      `${counted(outOfSync.count, 'replica')} on broker ${brokerId} ${isAre(outOfSync)} not in sync`,
      {
        because,
      },
    ),
  ]
}

function preferredElsewhere(image: Image, broker: Broker, { ledByOthers }: Held): Finding[] {
  const { brokerId, statusSince } = broker
  if (ledByOthers.count === 0 || broker.status !== 'ONLINE') return []
  const names = ledByOthers.first.map(({ topicId, id }) => `${image.topicById(topicId)!.name}-${id}`)
  const that = ledByOthers.count === 1 ? 'that prefers' : 'that prefer'
  const what = `${counted(ledByOthers.count, 'partition')} ${that} broker ${brokerId} ${isAre(ledByOthers)} led by others: ${firstOf(names, ledByOthers.count)}`
  const back = ledByOthers.count === 1 ? 'it goes back by itself' : 'they go back by themselves'
  const remedy = advice`${back} after leader.balance-delay-ms, if the controller reaches the broker by its name; at once: ${dmq('leader elect')}`
  return [finding('BALANCE_DUE', what, { since: statusSince, remedy })]
}

function healthy(history: History, broker: Broker, { led, replicas }: Held): Finding {
  const { brokerId, status, statusSince } = broker
  const entry = statusEntry(history, broker)
  return finding(
    'HEALTHY',
    `broker ${brokerId} is healthy: ${status}, it leads ${counted(led, 'partition')} and holds ${counted(replicas, 'replica')}${inSyncText(replicas)}`,
    { since: statusSince, ...(entry === null ? {} : { version: entry.version }) },
  )
}

function inSyncText(replicas: number): string {
  if (replicas === 0) return ''
  return replicas === 1 ? ', in sync' : ', all in sync'
}
