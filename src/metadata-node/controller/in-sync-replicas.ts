import type { ErrorCode } from 'dmq-wire/base/errors'
import type { Broker } from '../../shared/metadata/broker.ts'
import { type NamedPartition, rowOf } from '../../shared/metadata/commands/named-partition.ts'
import type { IsrChange, IsrRemoval } from '../../shared/metadata/commands/update-isr.ts'
import type { Rejection } from '../../shared/metadata/decision.ts'
import { LEADERS_SEE_FETCHES, supports } from '../../shared/metadata/features.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { bitOf, membersOf } from '../../shared/metadata/replication.ts'
import type { Partition } from '../../shared/metadata/table/partition-table.ts'
import type { MetadataState } from '../node/metadata-state.ts'
import type { BrokerLifecycle } from './brokers/broker-lifecycle.ts'
import { type ExpandHint, ExpandHints, type SaidHint } from './expand-hints.ts'
import type { Outcome, Proposer, Write } from './proposer.ts'

/** Report of a storage node about one replica. */
export type IsrReport = NamedPartition & {
  /** Broker that holds the replica. */
  readonly brokerId: number
  readonly updateType: IsrReportType
  readonly currentLag?: number
  readonly lagThreshold?: number
  readonly isInIsr?: boolean
  readonly leaderEpoch?: number
  readonly partitionEpoch?: number
}

export type IsrReportType =
  | 'LAG_THRESHOLD_BREACHED'
  | 'LAG_THRESHOLD_RECOVERED'
  | 'ISR_MEMBERSHIP_CHANGED'
  | 'PARTITION_BECAME_LEADER'
  | 'PARTITION_BECAME_FOLLOWER'

/**
 * APPLIED: the ISR is as reported now. PASSED_TO_LEADER: only the partition's leader can do it, and is told. HELD: the
 * replica is not taken in yet: it has to catch up further, or its leader has to ask for it. AGREES: the metadata says the same. REFUSED: `code` and `message` say why.
 */
export type IsrReportResult = {
  readonly outcome: 'APPLIED' | 'PASSED_TO_LEADER' | 'HELD' | 'AGREES' | 'REFUSED'
  readonly code?: ErrorCode
  readonly message?: string
}

type Parts = {
  readonly proposer: Proposer
  readonly metadata: MetadataState
  readonly brokers: BrokerLifecycle
}

/** Node that sent the reports, with the version of its metadata. */
type Sender = { readonly nodeId: number; readonly brokerEpoch: number; readonly metadataVersion: number }

/** Result of one report: a part of the command, or an answer at once. */
type Judged = { readonly change: IsrChange | IsrRemoval } | IsrReportResult

/** A replica that left the ISR for its lag comes back when the lag is at most half of the threshold: this prevents flapping. */
const RECOVERED_BELOW = 0.5

/**
 * Changes ISRs. Only the current leader of a partition can expand its ISR, by compare and set. A follower's removal is
 * always safe and is accepted from any node. A recovery that another node reports changes nothing: leaders see by
 * themselves who has caught up. While the cluster may have leaders that copy no records, it is a hint for the leader.
 */
export class InSyncReplicas {
  readonly #parts: Parts
  readonly #hints = new ExpandHints()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Sets ISRs, as the leader of the partitions asks. Returns one result for each: null, or why not. */
  async alter(
    brokerId: number,
    brokerEpoch: number,
    changes: readonly (IsrChange | IsrRemoval)[],
    write: Write,
  ): Promise<readonly (Rejection | null)[]> {
    const { results = [] } = await this.#submit(brokerId, brokerEpoch, changes, write)
    return results
  }

  async #submit(
    brokerId: number,
    brokerEpoch: number,
    changes: readonly (IsrChange | IsrRemoval)[],
    write: Write,
  ): Promise<Outcome> {
    const { proposer, brokers } = this.#parts
    const command = { type: 'UpdateISRCommand', brokerId, brokerEpoch, changes } as const
    const outcome = await proposer.submit(write, () => command)
    brokers.heard(brokerId)
    return outcome
  }

  /** Returns one result for each report. One command applies them all. `metadataVersion`: the sender's. */
  async report(
    nodeId: number,
    { brokerEpoch, metadataVersion }: { readonly brokerEpoch?: number; readonly metadataVersion: number },
    reports: readonly IsrReport[],
    write: Write,
  ): Promise<IsrReportResult[]> {
    const { brokers } = this.#parts
    const sender = { nodeId, metadataVersion, brokerEpoch: brokers.known(nodeId, brokerEpoch).brokerEpoch }
    brokers.heard(nodeId)
    const judged = firstChanges(reports.map(report => this.#judge(sender, report)))

    const changes = judged.flatMap(one => ('change' in one ? [one.change] : []))
    if (changes.length === 0) return judged as IsrReportResult[]
    const applied = await this.#submit(nodeId, sender.brokerEpoch, changes, write)
    const results = (applied.results ?? []).values()
    return judged.map(one => {
      if (!('change' in one)) return one
      return applied.replayed === undefined ? appliedOr(results.next().value ?? null) : OVERTAKEN
    })
  }

  /** Returns the replicas that the broker, as leader, should take into its ISRs: they reported that they caught up. Each is returned once. */
  hintsFor(leader: number): ExpandHint[] {
    return this.#hints.take(leader, hint => isStillOut(this.#parts.metadata.image, leader, hint))
  }

  #judge(sender: Sender, report: IsrReport): Judged {
    const { image } = this.#parts.metadata
    const { topic, partition: id, brokerId } = report
    const row = rowOf(image, report)
    if (typeof row !== 'number') return refused(row.rejected, row.message)

    const partition = image.partition(row)
    const bit = bitOf(partition.replicas, brokerId)
    if (bit === 0)
      return refused('INVALID_REQUEST', `partition ${topic}-${id}: broker ${brokerId} holds no replica of it`)

    const isIn = (partition.isr & bit) !== 0
    switch (report.updateType) {
      case 'PARTITION_BECAME_LEADER':
        return agreesOr(partition.leader === brokerId, partition, report)
      case 'PARTITION_BECAME_FOLLOWER':
        return agreesOr(partition.leader !== brokerId, partition, report)
      case 'LAG_THRESHOLD_BREACHED':
        return isIn ? removal(partition, report) : { outcome: 'APPLIED' }
      case 'LAG_THRESHOLD_RECOVERED':
        return isIn ? { outcome: 'APPLIED' } : this.#recovered(sender, partition, report)
      case 'ISR_MEMBERSHIP_CHANGED':
        if (report.isInIsr === isIn) return { outcome: 'APPLIED' }
        return report.isInIsr === true
          ? this.#expansion(sender, partition, report)
          : removal(partition, report)
    }
  }

  #recovered(sender: Sender, partition: Partition, report: IsrReport): Judged {
    const { currentLag = 0, lagThreshold = Number.POSITIVE_INFINITY } = report
    if (currentLag <= lagThreshold * RECOVERED_BELOW) return this.#expansion(sender, partition, report)
    const most = lagThreshold * RECOVERED_BELOW
    return held(`lag is ${currentLag}; it comes back at ${most} or less`)
  }

  /** A report from the leader itself, with all epochs, is a compare and set. Any other is left to the leader. */
  #expansion({ nodeId, metadataVersion }: Sender, partition: Partition, report: IsrReport): Judged {
    const { image } = this.#parts.metadata
    const { topic, brokerId, leaderEpoch, partitionEpoch } = report

    if (partition.leader === null)
      return refused('LEADER_NOT_AVAILABLE', `partition ${topic}-${partition.id} has no leader to take it in`)
    if (partition.leader !== nodeId || leaderEpoch === undefined || partitionEpoch === undefined)
      return this.#leaveTo(partition.leader, partition, report)
    const registeredAgain = newerThan(image.broker(brokerId), metadataVersion)
    if (registeredAgain !== null)
      return refused('INELIGIBLE_REPLICA', `partition ${topic}-${partition.id}: ${registeredAgain}`)

    const members = [...membersOf(partition.replicas, partition.isr), brokerId]
    const newIsr = members.map(id => ({ brokerId: id, brokerEpoch: image.broker(id)?.brokerEpoch ?? 0 }))
    const { topicId, id } = partition
    return { change: { topic, topicId, partition: id, leaderEpoch, partitionEpoch, newIsr } }
  }

  #leaveTo(leader: number, { topicId, id }: Partition, { topic, brokerId }: IsrReport): IsrReportResult {
    const { image } = this.#parts.metadata
    if (supports(image.cluster, LEADERS_SEE_FETCHES))
      return held(`broker ${leader} leads it, and takes it in with leaderEpoch and partitionEpoch`)
    const brokerEpoch = image.broker(brokerId)?.brokerEpoch ?? 0
    this.#hints.add(leader, { topic, topicId, partition: id, brokerId, brokerEpoch })
    return { outcome: 'PASSED_TO_LEADER' }
  }
}

function isStillOut(image: Image, leader: number, hint: SaidHint): boolean {
  const { topic: name, topicId, partition: id, brokerId, brokerEpoch } = hint
  const topic = image.topic(name)
  const row = topic?.rows[id]
  if (row === undefined || topic?.id !== topicId || !image.isActive(brokerId)) return false
  const partition = image.partition(row)
  const isOut = (partition.isr & bitOf(partition.replicas, brokerId)) === 0
  return partition.leader === leader && isOut && image.broker(brokerId)!.brokerEpoch === brokerEpoch
}

/** Refuses a process that registered after the leader's metadata version: the leader cannot have seen it catch up (KIP-903). Null: the leader knew it. */
function newerThan(broker: Broker | undefined, metadataVersion: number): string | null {
  if (broker === undefined || broker.incarnationId === null || broker.brokerEpoch <= metadataVersion)
    return null
  const { brokerId, brokerEpoch } = broker
  return `broker ${brokerId} registered again at version ${brokerEpoch}, and the leader has metadata of version ${metadataVersion}; pull it`
}

function removal({ topicId, id: partition }: Partition, report: IsrReport): Judged {
  const { topic, brokerId: removed, leaderEpoch } = report
  const change = { topic, topicId, partition, removed }
  return { change: leaderEpoch === undefined ? change : { ...change, leaderEpoch } }
}

/** A command changes a partition once: the result of a second change would depend on the first one. */
function firstChanges(judged: readonly Judged[]): Judged[] {
  const changed = new Set<string>()
  return judged.map(one => {
    if (!('change' in one)) return one

    const { topic, partition } = one.change
    const name = `${topic}-${partition}`
    if (changed.has(name))
      return refused(
        'INVALID_UPDATE_VERSION',
        `partition ${name}: another report of this batch changes it; report this one again`,
      )

    changed.add(name)
    return one
  })
}

function agreesOr(agrees: boolean, { leader, leaderEpoch }: Partition, report: IsrReport): IsrReportResult {
  if (agrees && (report.leaderEpoch ?? leaderEpoch) === leaderEpoch) return { outcome: 'AGREES' }
  const { topic, partition } = report
  const is = `partition ${topic}-${partition} is led by ${leader ?? 'nobody'} in leader epoch ${leaderEpoch}`
  return refused('FENCED_LEADER_EPOCH', `${is}; pull the metadata`)
}

/** Answer to a repeated report when the partition is not yet, or no longer, as reported. The result of the first report holds. */
const OVERTAKEN = refused(
  'INVALID_UPDATE_VERSION',
  'this report was taken before, and the partition is not as it says; look again, then report again',
)

function appliedOr(rejection: Rejection | null): IsrReportResult {
  return rejection === null ? { outcome: 'APPLIED' } : refused(rejection.rejected, rejection.message)
}

function held(message: string): IsrReportResult {
  return { outcome: 'HELD', message }
}

function refused(code: ErrorCode, message: string): IsrReportResult {
  return { outcome: 'REFUSED', code, message }
}
