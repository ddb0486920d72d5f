import type { Command } from '../../../src/shared/metadata/command.ts'
import {
  MISSING_DISKS_ARE_KEPT,
  RECOVERIES_OUTLAST_MOVES,
  supports,
} from '../../../src/shared/metadata/features.ts'
import type { Image } from '../../../src/shared/metadata/image.ts'
import { minIsrFor } from '../../../src/shared/metadata/min-isr.ts'
import { awaitsReplicas } from '../../../src/shared/metadata/recovery.ts'
import { membersOf } from '../../../src/shared/metadata/replication.ts'
import type { Partition } from '../../../src/shared/metadata/table/partition-table.ts'
import { uncleanElectionAllowed } from '../../../src/shared/metadata/topic-config.ts'
import { excused } from '../excuses.ts'
import { keyOf, nameOf, show } from './brokers-names.ts'
import { violated } from './violation.ts'

/** `foundAll`: it has all records of the processes before it. `volume` tells the disks of its machine apart. */
export type StartedProcess = {
  readonly brokerId: number
  readonly incarnationId: string
  readonly foundAll: boolean
  readonly volume: number
}

/** A disk that had all records of a partition when it went missing. */
type Missing = { readonly brokerId: number; readonly volume: number }

/**
 * Replicas that are known to hold every committed record of a partition. The rule is our own, apart from ISR and ELR:
 *
 * - An ISR that has its minimum size commits without the other replicas: from then on only its members count.
 * - An ISR below its minimum commits nothing: the replicas that counted before still do, and so do its members.
 * - A broker that comes back without proof of a clean stop, or is removed, counts no more.
 * - It counts again if it returns with the disk that it had, and the partition has had no leader since.
 * - Recovered metadata forgets who counts. While one of those is left, the election that follows must lose nothing all the same.
 *
 * As long as there are replicas that count, only they may become the leader, unless somebody allowed an unclean election.
 * After an unclean election records may be missing, so the epoch of the new leader is noted.
 */
export class Trust {
  readonly #trusted = new Map<string, readonly number[]>()
  /** Of each partition that has had no leader since a recovery: the replicas that counted before it, and still would. */
  readonly #forgotten = new Map<string, readonly number[]>()
  /** Those of them whose wait a move has ended. Below level 19 it does, and old logs must replay as they were decided. */
  readonly #endedWaits = new Set<string>()
  /** Those of them for which the operator has asked for an election only for that reason. */
  readonly #mustKeepAll = new Set<string>()
  /** The latest epoch of each partition whose leader was not among the trusted replicas. */
  readonly #lossyEpochs = new Map<string, number>()
  /** Partitions whose ISR has had its minimum size at some time. Before that nothing is committed, so nothing can be lost. */
  readonly #committing = new Set<string>()
  readonly #epochs = new Map<number, number>()
  /** Incarnations that started with all records of the processes before them. */
  readonly #foundAll = new Set<string>()
  /** The disk of each incarnation, and of each broker as it is registered. */
  readonly #volumes = new Map<string | number, number>()
  /** The disk on which each broker was started last. */
  readonly #newestVolumes = new Map<number, number>()
  /** The missing disks that each partition without a leader waits for. */
  readonly #missing = new Map<string, readonly Missing[]>()
  readonly #removed = new Set<number>()
  readonly #registeredOnce = new Set<string>()
  readonly #registeredLate = new Set<number>()
  readonly #lossy: (what: string) => void
  #hasLostDisk = false

  /** `lossy` is called when a leader is elected that is not known to hold all records, where there are any. */
  constructor(lossy: (what: string) => void) {
    this.#lossy = lossy
  }

  /** Returns the latest epoch at whose beginning records may have been lost; -1: none ever. */
  lossyEpoch(key: string): number {
    return this.#lossyEpochs.get(key) ?? -1
  }

  /** True if a partition without a leader may wait until an operator gives records up. After a recovery it waits for each lost disk. */
  mayNeedOperator(key: string): boolean {
    const forgotten = this.#forgotten.get(key)
    if (forgotten !== undefined) return forgotten.length === 0 || this.#hasLostDisk
    return (this.#trusted.get(key) ?? []).length === 0
  }

  /** True if the partition needs an operator's election because of its feature level, and not because records are lost. */
  hasEndedWait(key: string): boolean {
    return this.#endedWaits.has(key)
  }

  /** Notes that the next election must lose nothing, although it is asked for as an unclean one. */
  demandAllRecords(key: string): void {
    this.#mustKeepAll.add(key)
  }

  /** Notes a process that begins. The next process may go on with the same incarnation. */
  started({ brokerId, incarnationId, foundAll, volume }: StartedProcess): void {
    if (foundAll) this.#foundAll.add(incarnationId)
    else this.#foundAll.delete(incarnationId)
    this.#volumes.set(incarnationId, volume)
    this.#newestVolumes.set(brokerId, volume)
  }

  /** Must be called before the partitions of the same command are checked. */
  command(command: Command, image: Image): void {
    if (command.type === 'RegisterBrokerCommand') this.#registered(command, image)
    if (command.type !== 'UnregisterBrokerCommand') return
    this.#distrust(command.brokerId)
    this.#epochs.delete(command.brokerId)
    this.#removed.add(command.brokerId)
    for (const [key, disks] of this.#missing)
      this.#missing.set(
        key,
        disks.filter(({ brokerId }) => brokerId !== command.brokerId),
      )
  }

  #registered(
    {
      brokerId,
      incarnationId,
      previousBrokerEpoch,
      damaged = [],
    }: Extract<Command, { type: 'RegisterBrokerCommand' }>,
    image: Image,
  ): void {
    const { brokerEpoch } = image.broker(brokerId)!
    const before = this.#epochs.get(brokerId)
    this.#epochs.set(brokerId, brokerEpoch)

    if (before === brokerEpoch) return
    const remembers = image.cluster.features['metadata.version']! >= MISSING_DISKS_ARE_KEPT
    const isExcused = this.#registeredLate.delete(brokerId)
    // Below that level only the controller refuses a late registration, and it misses one that races with the next.
    if (!remembers && this.#registeredOnce.has(incarnationId!)) this.#registeredLate.add(brokerId)
    this.#registeredOnce.add(incarnationId!)

    const had = this.#volumes.get(brokerId)!
    // A process that finds its disk to be an old copy takes a new incarnation.
    const has = this.#volumes.get(incarnationId!) ?? this.#newestVolumes.get(brokerId)!
    this.#volumes.set(brokerId, has)
    if (before === undefined) return

    const damagedKeys = damaged.map(({ topicId, partition: id }) => keyOf({ topicId, id }))
    if (previousBrokerEpoch === before) return this.#distrust(brokerId, damagedKeys)
    // A broker that was removed has no replicas. A late registration may bring it back, and cost its next process the proof.
    const hasReplicas = [...this.#trusted.values()].some(trusted => trusted.includes(brokerId))
    const isLate = isExcused || this.#registeredLate.has(brokerId)
    if (
      this.#foundAll.has(incarnationId!) &&
      !excused('late-registration', isLate) &&
      !excused('removed-broker-distrusted', !hasReplicas && this.#removed.has(brokerId))
    )
      violated('B8', `broker ${brokerId} counts as one that may have lost records, though it stopped cleanly`)

    for (const [key, trusted] of remembers ? this.#trusted : [])
      if (trusted.includes(brokerId))
        this.#missing.set(key, [...(this.#missing.get(key) ?? []), { brokerId, volume: had }])
    this.#distrust(brokerId)

    for (const [key, disks] of previousBrokerEpoch === null ? [] : this.#missing)
      if (disks.some(disk => disk.brokerId === brokerId && disk.volume === has) && !damagedKeys.includes(key))
        this.#trusted.set(key, [...this.#trusted.get(key)!, brokerId])
  }

  #distrust(brokerId: number, keys = [...this.#trusted.keys()]): void {
    for (const key of keys) {
      this.#hasLostDisk = true
      this.#trusted.set(key, this.#trusted.get(key)?.filter(id => id !== brokerId) ?? [])
      const forgotten = this.#forgotten.get(key)?.filter(id => id !== brokerId)
      if (forgotten !== undefined) this.#forgotten.set(key, forgotten)
    }
  }

  /** Checks a partition as the command has left it. `before` is null for a new partition. */
  partition(key: string, before: Partition | null, now: Partition, command: Command, image: Image): void {
    const { config } = image.topicById(now.topicId)!
    const { replicas, leader, leaderEpoch } = now
    const isr = membersOf(replicas, now.isr)
    const least = leastIsr(now, image)
    if (before === null) {
      if (isr.length >= least) this.#committing.add(key)
      return void this.#trusted.set(key, isr)
    }

    // Recovered metadata trusts no replica.
    if (command.type === 'RaiseLeaderEpochsCommand' && (now.isr | now.elr) === 0) {
      this.#forgotten.set(key, this.#forgotten.get(key) ?? this.#trusted.get(key) ?? [])
      this.#trusted.delete(key)
      this.#missing.delete(key)
      this.#endedWaits.delete(key)
    }
    const endsWait = awaitsReplicas(image, before) && !awaitsReplicas(image, now)
    if (endsWait && !supports(image.cluster, RECOVERIES_OUTLAST_MOVES)) this.#endedWaits.add(key)
    let trusted = [...new Set([...(this.#trusted.get(key) ?? []), ...provedBy(command, now, image)])]
    const stay = trusted.filter(id => replicas.includes(id))
    const asked = command.type === 'ElectLeadersCommand' && command.electionType === 'UNCLEAN'
    const forced = asked || command.type === 'UnregisterBrokerCommand' || uncleanElectionAllowed(config)
    if (trusted.length > 0 && stay.length === 0 && !forced)
      violated(
        'B6',
        `${command.type} leaves none of ${trusted}, who hold all records, to ${nameOf(image, now)}`,
      )

    trusted = stay
    const elected = leader !== null && leaderEpoch !== before.leaderEpoch
    if (elected && !trusted.includes(leader)) {
      if (trusted.length > 0 && !asked && !uncleanElectionAllowed(config))
        violated(
          'B6',
          `${command.type} has ${leader} lead ${nameOf(image, now)}, though ${trusted} hold all records`,
        )
      if ((this.#missing.get(key) ?? []).length > 0 && !forced)
        violated(
          'B12',
          `${command.type} has ${leader} lead ${nameOf(image, now)}, whose last copy is missing`,
        )
      const holders = this.#forgotten.get(key) ?? []
      const mustHaveAll =
        holders.includes(leader) || (holders.length > 0 && (!forced || this.#mustKeepAll.has(key)))
      if (this.#committing.has(key) && !mustHaveAll) {
        this.#lossyEpochs.set(key, leaderEpoch)
        if (!excused('unclean-election-loses', uncleanElectionAllowed(config), key))
          this.#lossy(`${leader} comes to lead ${nameOf(image, now)} in epoch ${leaderEpoch}`)
      }
      trusted = [leader]
    }

    if (leader !== null) {
      this.#missing.delete(key)
      this.#forgotten.delete(key)
      this.#endedWaits.delete(key)
      this.#mustKeepAll.delete(key)
    }
    if (isr.length >= least) this.#committing.add(key)
    const known = isr.length >= least ? isr : [...new Set([...trusted, ...isr])]
    this.#trusted.set(key, known)

    const said = membersOf(replicas, now.isr | now.elr)
    if (known.length !== said.length || known.some(id => !said.includes(id)))
      violated('B6', `${command.type}: ${known} hold all records, but it is ${show(image, now)}`)
  }
}

/** Returns the fewest members with which an ISR commits anything. */
export function leastIsr({ topicId, replicas, reassignment }: Partition, image: Image): number {
  const adding = reassignment === null ? 0 : membersOf(replicas, reassignment.adding).length
  return minIsrFor(image.topicById(topicId)!.config, image.cluster, replicas.length - adding).required
}

/** Returns the replicas that have all committed records, as the leader says. After its proposal, the leader commits nothing without them. */
function provedBy(command: Command, { topicId, id }: Partition, image: Image): readonly number[] {
  if (command.type !== 'UpdateISRCommand') return []
  const { name } = image.topicById(topicId)!
  return command.changes.flatMap(change =>
    'newIsr' in change && change.topic === name && change.partition === id
      ? change.newIsr.map(({ brokerId }) => brokerId)
      : [],
  )
}
