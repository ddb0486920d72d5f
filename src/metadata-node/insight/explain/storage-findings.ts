import { counted } from 'dmq-wire/base/counted'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { timeText } from 'dmq-wire/base/time-text'
import { sizeText } from '../../../shared/base/size-text.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'
import type { CompactionDelayView, StorageHealth } from '../../../shared/protocol/rest/storage-health.ts'
import { type Advice, advice, dmq } from './advice.ts'
import { type Finding, finding } from './finding.ts'
import { keptLogs } from './restore-findings.ts'
import { lostInBucket, objectsStay, outOfReach, tierFails, waitsForBucket } from './tier-findings.ts'

/** A disk that is full later than this is no finding. */
const FILLS_MS = 3 * 24 * 3_600_000

/** To empty less makes no space. */
const TOLD_BYTES_MIN = 1024 * 1024

const FREE_SPACE_ADVICE = advice`enlarge the disk, or free it: ${dmq('topic delete-records')}, ${dmq('topic alter -c retention.ms=...')}, ${dmq('topic delete')}, or ${dmq('reassign')}`

/** Null: the broker can write. `health`: its last report, which only the controller has. */
export function whyCannotWrite(
  { brokerId, fault: noted }: Broker,
  health: StorageHealth | null = null,
): Finding | null {
  const fault = noted ?? health?.fault
  if (fault === undefined) return null
  const what = `broker ${brokerId} takes no records${fault.copies ? ' of clients' : ', and copies none'}: ${fault.reason}`
  const remedy = advice`${FREE_SPACE_ADVICE}. The broker then takes part again by itself`
  const because = health?.largest?.filter(({ bytes }) => bytes >= TOLD_BYTES_MIN).map(takesSpace)
  return finding('CANNOT_WRITE', what, {
    remedy,
    ...(because && { because }),
    ...(noted && { since: noted.since }),
  })
}

function takesSpace({ topic, bytes, queue }: NonNullable<StorageHealth['largest']>[number]): Finding {
  const takes = `${sizeText(bytes)} there`
  if (queue === undefined)
    return finding('TAKES_ROOM', `the topic ${topic} takes ${takes}`, {
      remedy: advice`${dmq('topic delete-records', [topic], { '--before': 'TIME' })} drops its older records, also those that a queue or a group has yet to read`,
    })
  if (topic !== queueLogNameOf(queue))
    return finding('TAKES_ROOM', `the dead letters of the queue ${queue} take ${takes}`, {
      remedy: advice`they are copies of its dead jobs, for other readers. ${dmq('topic delete-records', [topic], { '--before': 'latest' })} drops them`,
    })
  const purge = (state: string): Advice => dmq('queue purge', [queue], { '--state': state })
  return finding('TAKES_ROOM', `the queue ${queue} takes ${takes}`, {
    remedy: advice`${purge('completed')} drops its completed jobs, ${purge('dead')} its dead ones, and ${dmq('queue purge', [queue])} all that have not run. If the disk has no room for a compaction either: ${dmq('queue delete', [queue])}`,
  })
}

/** Explains what a storage node has reported of its records. */
export function storageFindings(broker: Broker, health: StorageHealth | null): Finding[] {
  const { brokerId } = broker
  const { filling, damaged, tier, undeleted, delayed = [], certificateExpiresAt: expiresAt } = health ?? {}
  return [
    whyCannotWrite(broker, health),
    filling !== undefined && filling.fullInMs < FILLS_MS ? diskFills(brokerId, filling) : null,
    ...(damaged === undefined ? [] : damageFindings(brokerId, damaged)),
    health?.waitsForBucket === undefined ? null : waitsForBucket(health.waitsForBucket),
    health?.outOfReach === undefined ? null : outOfReach(health.outOfReach),
    health?.keptLogs === undefined ? null : keptLogs(brokerId, health.keptLogs),
    ...(health?.lostTransactions ?? []).map(one => lostTransaction(one.partition, one)),
    tier === undefined ? null : tierFails(brokerId, tier),
    undeleted === undefined ? null : objectsStay(brokerId, undeleted),
    expiresAt === undefined
      ? null
      : finding(
          'CERTIFICATE_EXPIRES',
          `a certificate of broker ${brokerId} is good until ${timeText(expiresAt)}; nobody can connect after that`,
          {
            remedy: advice`${dmq('cert renew')}, and copy the new files to the nodes. ${dmq('security')} shows those of all nodes`,
          },
        ),
    ...delayed.map(({ partition, ...delay }) => compactionDelayed(partition, brokerId, delay)),
  ].filter(one => one !== null)
}

function diskFills(brokerId: number, { fullInMs, topics }: NonNullable<StorageHealth['filling']>): Finding {
  const because = topics.map(({ topic, bytesPerSecond }) =>
    finding('DISK_FILLS', `${topic} grows by ${sizeText(3_600 * bytesPerSecond)} an hour there`),
  )
  const minutes = Math.ceil(fullInMs / 60_000)
  const when = minutes < 120 ? counted(minutes, 'minute') : counted(Math.floor(minutes / 60), 'hour')
  return finding('DISK_FILLS', `at the present rate, the disk of broker ${brokerId} is full in ${when}`, {
    because,
    remedy: FREE_SPACE_ADVICE,
  })
}

function damageFindings(
  brokerId: number,
  { count, partitions, inBucket = [] }: NonNullable<StorageHealth['damaged']>,
): Finding[] {
  const onDisk = partitions.filter(name => !inBucket.includes(name))
  if (onDisk.length === 0) return [lostInBucket(inBucket, count)]
  return [
    recordsDamaged(brokerId, onDisk, count - inBucket.length),
    ...(inBucket.length > 0 ? [lostInBucket(inBucket)] : []),
  ]
}

/** `names`: the first partitions of `count`, such as `orders-3`. */
export function recordsDamaged(brokerId: number, names: readonly string[], count = names.length): Finding {
  const more = count > names.length ? ` and ${count - names.length} more` : ''
  return finding(
    'RECORDS_DAMAGED',
    `broker ${brokerId} cannot read some records of ${names.join(', ')}${more}: consumers wait there`,
    {
      remedy: advice`they are copied from other replicas by themselves. If this stays: ${dmq('topic damage', [names[0]!])}`,
    },
  )
}

const REMEDIES: Readonly<Record<string, string | Advice>> = {
  failed:
    'it is tried again every minute. For lack of room: enlarge the disk, and lower segment.bytes of the topic',
  transaction: advice`${dmq('transaction list')} shows it, and ${dmq('transaction abort')} ends it`,
  replicas: 'start the brokers that are away, or move their replicas elsewhere',
}

export function compactionDelayed(
  name: string,
  brokerId: number,
  { kind, reason, since }: CompactionDelayView,
): Finding {
  const remedy = Object.hasOwn(REMEDIES, kind) ? { remedy: REMEDIES[kind]! } : {}
  const what = `${name} keeps records on broker ${brokerId} that compaction is due to remove: ${reason}`
  return finding('COMPACTION_DELAYED', what, { since: Math.round(since), ...remedy })
}

/** A transaction whose outcome nobody knows, as the leader of its partition tells. */
export type Undecided = { readonly producerId: number; readonly firstOffset: number }

/** `name`: of the partition, such as `orders-3`. */
export function lostTransaction(name: string, { producerId, firstOffset }: Undecided): Finding {
  return finding(
    'TRANSACTION_LOST',
    `nobody knows how the transaction of producer ${producerId} from offset ${firstOffset} of ${name} has ended: read_committed consumers wait behind it`,
    {
      remedy: advice`find out whether its records should count; then ${dmq('transaction resolve', [name, firstOffset], { '--commit': true })}, or --abort`,
    },
  )
}
