import { requestOf } from 'dmq-wire/rest/request'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { originalReplicas } from '../../../shared/metadata/reassignment.ts'
import { awaitsReplicas, isFromSnapshot } from '../../../shared/metadata/recovery.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import { isTiered } from '../../../shared/metadata/tier-config.ts'
import { LOGS_MAX } from '../../../shared/protocol/rest/log-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { askStorage, type StorageAsker } from '../../node/storage-requests.ts'
import type { LogReport, RecoveryCase } from './recovery-verdict.ts'

/** A storage node that hangs holds up no election for longer. */
const TIMEOUT_MS = 2_000

export type ReportedPartition = TopicPartition &
  RecoveryCase & {
    readonly isAwaited: boolean
    /** By broker: why the request to it has failed. */
    readonly faults: ReadonlyMap<number, string>
  }

type BrokerAnswer = {
  readonly brokerId: number
  readonly brokerEpoch: number
  /** False: its logs are about to follow the recovered metadata, and may still grow or be set aside. */
  isSettled: boolean
  isBlank: boolean
  /** By `topic-partition`. */
  readonly reports: Map<string, LogReport>
}

export function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}

/**
 * Asks the live brokers for their logs of these partitions: the replicas, and all others if a partition waits after a recovery. Those
 * that no longer exist are left out.
 */
export async function reportsOn(
  context: StorageAsker,
  places: readonly TopicPartition[],
  timeoutMs = TIMEOUT_MS,
): Promise<ReportedPartition[]> {
  const { image: before } = context.metadata
  const live = before.brokers().filter(({ brokerId }) => before.isActive(brokerId))
  const faults = new Map<number, string>()
  const asked = live.map(({ brokerId, brokerEpoch }) => {
    const wanted = places.filter(place => {
      const partition = partitionAt(before, place)
      return (
        partition !== null && (partition.replicas.includes(brokerId) || awaitsReplicas(before, partition))
      )
    })
    return askBroker(context, { brokerId, brokerEpoch }, wanted, timeoutMs).catch((error: Error) => {
      faults.set(brokerId, error.message)
      return null
    })
  })
  const all = await Promise.all(asked)
  const { image } = context.metadata
  // A process that has started since may have another disk.
  const answers = all.flatMap(one =>
    one && image.broker(one.brokerId)?.brokerEpoch === one.brokerEpoch ? [one] : [],
  )
  const roll = rollCall(image, answers)
  return places.flatMap(place => caseOf(image, place, answers, roll).map(one => ({ ...one, faults })))
}

/** Returns the silent brokers that may have a log of any partition, those that have started without their volume, and those that have answered. */
function rollCall(
  image: Image,
  answers: readonly BrokerAnswer[],
): Pick<RecoveryCase, 'silent' | 'blank' | 'heard'> {
  const isSettled = (id: number): boolean => answers.some(one => one.brokerId === id && one.isSettled)
  const silent = image
    .brokers()
    .filter(broker => broker.incarnationId !== null && !isSettled(broker.brokerId))
    .filter(broker => image.isActive(broker.brokerId) || isFromSnapshot(image.cluster, broker))
    .map(({ brokerId }) => brokerId)
  const blank = answers
    .filter(({ brokerId, isBlank }) => isBlank && image.broker(brokerId)!.missingDisks !== undefined)
    .map(({ brokerId }) => brokerId)
  return { silent, blank, heard: answers.map(({ brokerId }) => brokerId) }
}

function caseOf(
  image: Image,
  place: TopicPartition,
  answers: readonly BrokerAnswer[],
  roll: Pick<RecoveryCase, 'silent' | 'blank' | 'heard'>,
): Omit<ReportedPartition, 'faults'>[] {
  const partition = partitionAt(image, place)
  if (partition === null) return []
  const { replicas, topicId, id } = partition
  const isAwaited = awaitsReplicas(image, partition)
  const reports = answers
    .flatMap(({ reports }) => reports.get(nameOf(place)) ?? [])
    .map(({ log, kept, ...report }) => {
      const isReplica = replicas.includes(report.brokerId)
      // The broker may not have heard yet of the move that takes a log back, or of one that makes it a kept log.
      const other = isAwaited ? (kept ?? (isReplica ? undefined : log)) : undefined
      // A move may begin while the partition waits. The replica that it adds knows nothing.
      const { wasReplica = originalReplicas(partition).includes(report.brokerId) } = report
      return { ...report, wasReplica, ...(isReplica && log && { log }), ...(other && { kept: other }) }
    })
  const hasTold = (brokerId: number): boolean =>
    reports.some(one => one.brokerId === brokerId && one.log !== undefined) &&
    answers.some(one => one.brokerId === brokerId && one.isSettled)
  const silent = [...new Set([...replicas.filter(one => !hasTold(one)), ...roll.silent])]
  const tier = isTiered(image.topicById(topicId)!.config) ? image.tierOf(topicId, id) : null
  return [{ ...place, ...roll, replicas, tier, silent, reports, isAwaited }]
}

export function partitionAt(image: Image, { topic, partition }: TopicPartition): Partition | null {
  const row = image.topic(topic)?.rows[partition]
  return row === undefined ? null : image.partition(row)
}

/** Null: its response makes no sense. */
async function askBroker(
  context: StorageAsker,
  broker: Pick<BrokerAnswer, 'brokerId' | 'brokerEpoch'>,
  places: readonly TopicPartition[],
  timeoutMs: number,
): Promise<BrokerAnswer | null> {
  const { brokerId } = broker
  const all: BrokerAnswer = { ...broker, isSettled: true, isBlank: false, reports: new Map() }
  for (let i = 0; i < places.length; i += LOGS_MAX) {
    const partitions = places.slice(i, i + LOGS_MAX).map(({ topic, partition }) => ({ topic, partition }))
    const request = requestOf(routes.logEnds, { body: { partitions } })
    const answer = await askStorage(context, brokerId, request, timeoutMs)
    // A broker of another make may answer anything.
    if (!Array.isArray(answer?.logs)) return null
    const { logs, traces } = answer
    if (traces !== undefined)
      all.isSettled &&= traces.recoveredAt === (context.metadata.image.cluster.recoveredAt ?? 0)
    all.isBlank ||= traces?.isBlank === true
    for (const { topic, partition, ...trace } of traces?.partitions ?? [])
      all.reports.set(nameOf({ topic, partition }), { ...trace, brokerId })
    for (const { end, epoch, ...place } of logs)
      all.reports.set(nameOf(place), { ...all.reports.get(nameOf(place)), brokerId, log: { end, epoch } })
  }
  return all
}
