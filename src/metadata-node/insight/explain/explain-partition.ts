import { counted } from 'dmq-wire/base/counted'
import type { Image, TopicPartition } from '../../../shared/metadata/image.ts'
import type { MinIsr } from '../../../shared/metadata/min-isr.ts'
import { isMoving, isWaiting } from '../../../shared/metadata/reassignment.ts'
import { bitOf, countOf, type Reassignment } from '../../../shared/metadata/replication.ts'
import type { CompactionDelayView } from '../../../shared/protocol/rest/storage-health.ts'
import type { RecoveryVerdict } from '../../controller/brokers/recovery-verdict.ts'
import type { History } from '../../history/history.ts'
import { isrOf, list } from '../../history/sentence.ts'
import { advice, dmq } from './advice.ts'
import { whyAway } from './away.ts'
import { type Case, caseOf, isAdded, isInSync } from './case.ts'
import { type Finding, finding } from './finding.ts'
import { sharedHost } from './host-findings.ts'
import { whyNobodyLeads } from './no-leader.ts'
import { originOf } from './past.ts'
import { whyNotInSync } from './replica.ts'
import {
  compactionDelayed,
  lostTransaction,
  recordsDamaged,
  type Undecided,
  whyCannotWrite,
} from './storage-findings.ts'
import { whyNotAdopted } from './tier-findings.ts'

/** What only the leader of a partition knows, or the brokers while it waits for one. */
export type AtLeader = {
  readonly lostTransactions?: readonly Undecided[]
  readonly isDamaged?: boolean
  readonly compactionDelay?: CompactionDelayView
  readonly recovery?: RecoveryVerdict | undefined
}

/** Explains everything that is not as it should be with a partition, or says that all is well. */
export function explainPartition(
  image: Image,
  history: History,
  place: TopicPartition,
  { lostTransactions = [], isDamaged = false, compactionDelay, recovery }: AtLeader = {},
): Finding[] {
  const one = caseOf(image, history, place)
  const { partition, name } = one
  const { leader } = partition
  const findings = [
    ...(partition.leader === null ? [whyNobodyLeads(one, recovery)] : shortOfReplicas(one)),
    ...[leader === null ? null : whyCannotWrite(image.broker(leader)!), whyNotAdopted(image, place)].filter(
      found => found !== null,
    ),
    ...lostTransactions.map(transaction => lostTransaction(name, transaction)),
    ...(isDamaged && leader !== null ? [recordsDamaged(leader, [name])] : []),
    ...(compactionDelay !== undefined && leader !== null
      ? [compactionDelayed(name, leader, compactionDelay)]
      : []),
    ...sharedHost(image, place),
    ...ledByAnother(one),
    ...moving(one),
  ]
  return findings.length > 0 ? findings : [healthy(one)]
}

function healthy({ name, partition: { leader, leaderEpoch, isr } }: Case): Finding {
  const replicas = countOf(isr)
  const inSync = replicas === 1 ? 'it has one replica' : `all ${counted(replicas, 'replica')} are in sync`
  return finding(
    'HEALTHY',
    `${name} is healthy: broker ${leader} leads it in leader epoch ${leaderEpoch}, and ${inSync}`,
  )
}

/** Says where a minimum comes from that the topic does not show among its own configs. */
const MIN_ISR_SOURCES: Readonly<Record<MinIsr['source'], string>> = {
  topic: '',
  cluster: ' (set for all brokers)',
  default: ' (the default for its replicas)',
}

/** Explains which replicas are not in sync, for a partition that has a leader. If the ISR is too small, they are named once, as its cause. */
function shortOfReplicas(one: Case): Finding[] {
  const { partition, past, name } = one
  const absent = partition.replicas.filter(id => !isAdded(partition, id) && !isInSync(partition, id))
  const why = absent.map(id => whyNotInSync(one, id))

  const { required: minIsr, source } = one.image.minIsrOf(partition)
  const members = countOf(partition.isr)
  if (members >= minIsr) return why

  return [
    finding(
      'UNDER_MIN_ISR',
      `${name} has ${members} in sync (${list(isrOf(partition))}), and min.insync.replicas is ${minIsr}${MIN_ISR_SOURCES[source]}: writes with acks=all are refused`,
      { ...originOf(past.isrBelow(minIsr)), because: why },
    ),
  ]
}

function ledByAnother(one: Case): Finding[] {
  const { partition, past, name, image, history } = one
  const { leader } = partition
  const preferred = partition.replicas[0]!
  if (leader === null || leader === preferred || isMoving(partition)) return []

  const away = whyAway(image, history, preferred)
  const because = away ?? whyItDoesNotLead(one, preferred)
  return [
    finding(
      'LED_BY_ANOTHER',
      `${name} is led by broker ${leader}, not by broker ${preferred}, its preferred leader`,
      {
        ...originOf(past.leaderSince(preferred)),
        because: [because],
      },
    ),
  ]
}

function whyItDoesNotLead(one: Case, preferred: number): Finding {
  const { image, partition, name } = one
  const broker = image.broker(preferred)!
  const cannotWrite = whyCannotWrite(broker)
  if (cannotWrite !== null) return cannotWrite
  if (image.isDraining(preferred))
    return finding(
      'BROKER_DRAINS',
      `broker ${preferred} is ${broker.statusReason}, and leads nothing that others can`,
      {
        since: broker.drain?.since ?? broker.statusSince,
      },
    )

  if (!isInSync(partition, preferred)) return whyNotInSync(one, preferred)
  return finding('BALANCE_DUE', `broker ${preferred} is up and in sync again`, {
    since: broker.statusSince,
    remedy: advice`its leaderships go back by themselves after leader.balance-delay-ms; at once: ${dmq('leader elect', [name])}`,
  })
}

function moving(one: Case): Finding[] {
  const { partition, name, image, history } = one
  const { replicas, isr, reassignment } = partition
  if (reassignment === null) return []
  if (isWaiting(partition)) return [queued(one, reassignment)]
  const { target, cause, startedAt } = reassignment
  const awaited = target.filter(id => (isr & bitOf(replicas, id)) === 0)
  const because = awaited.map(id => whyAway(image, history, id) ?? notCopiedYet(one, id))
  const what = `${name} moves to ${list(target)} (${cause.toLowerCase()}), and waits for ${list(awaited)}`
  return [finding('MOVING', what, { since: startedAt, ...originOf(startOf(history, startedAt)), because })]
}

function notCopiedYet({ image, name }: Case, brokerId: number): Finding {
  const what = `the replica of ${name} on broker ${brokerId} has not caught up yet`
  const { moveBytesPerSecond: rate } = image.cluster
  if (rate === undefined) return finding('MOVE_WAITS', what)
  const remedy = advice`moves copy at most ${counted(rate, 'byte')} per second: ${dmq('reassign throttle --bytes-per-second')} allows more`
  return finding('MOVE_WAITS', what, { remedy })
}

function queued({ partition, name, image, history }: Case, { target, startedAt }: Reassignment): Finding {
  const coming = target.filter(id => !partition.replicas.includes(id))
  const because = coming.flatMap(id => whyAway(image, history, id) ?? [])
  return finding('MOVE_QUEUED', `${name} is to move to ${list(target)}, and waits for its turn`, {
    since: startedAt,
    ...originOf(startOf(history, startedAt)),
    remedy: advice`${dmq('reassign throttle')} shows how many partitions are moved at a time, and changes it`,
    because,
  })
}

/** Returns the command that began a move, or asked for it. */
function startOf(history: History, startedAt: number) {
  return history.newest(
    ({ time, commandType }) => time === startedAt && commandType === 'AlterReplicasCommand',
  )
}
