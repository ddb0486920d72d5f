import type { Command } from '../../src/metadata/command.ts'
import type { Image } from '../../src/metadata/image.ts'
import { membersOf } from '../../src/metadata/replication.ts'
import type { Partition } from '../../src/metadata/table/partition-table.ts'
import { minInsyncReplicas, uncleanElectionAllowed } from '../../src/metadata/topic-config.ts'
import { keyOf, nameOf, show } from './brokers-names.ts'
import { violated } from './violation.ts'

/**
 * Replicas that are known to hold every committed record of a partition. The rule is our own, apart from ISR and ELR:
 *
 * - An ISR that has its minimum size commits without the other replicas: from then on only its members count.
 * - An ISR below its minimum commits nothing: the replicas that counted before still do, and so do its members.
 * - A broker that comes back without proof of a clean stop, or is removed, counts no more.
 *
 * As long as there are replicas that count, only they may become the leader, unless somebody allowed an unclean election.
 * After an unclean election records may be missing, so the epoch of the new leader is noted.
 */
export class Trust {
  readonly #trusted = new Map<string, readonly number[]>()
  /** The latest epoch of each partition whose leader was not among the trusted replicas. */
  readonly #lossyEpochs = new Map<string, number>()
  /** Partitions whose ISR has had its minimum size at some time. Before that nothing is committed, so nothing can be lost. */
  readonly #committing = new Set<string>()
  readonly #epochs = new Map<number, number>()
  /** Incarnations that started with all records of the processes before them. */
  readonly #foundAll = new Set<string>()
  readonly #registeredOnce = new Set<string>()
  /** Brokers whose epoch was given to a late repeat of a registration. No disk may know that epoch, so the next process cannot prove anything. */
  readonly #registeredLate = new Set<number>()
  readonly #lossy: (what: string) => void

  /** `lossy` is called when a leader is elected that is not known to hold all records, where there are any. */
  constructor(lossy: (what: string) => void) {
    this.#lossy = lossy
  }

  /** Returns the latest epoch at whose beginning records may have been lost; -1: none ever. */
  lossyEpoch(key: string): number {
    return this.#lossyEpochs.get(key) ?? -1
  }

  /** Notes a process that begins. The next process may go on with the same incarnation. */
  started({ incarnationId, foundAll }: { readonly incarnationId: string; readonly foundAll: boolean }): void {
    if (foundAll) this.#foundAll.add(incarnationId)
  }

  /** Must be called before the partitions of the same command are checked. */
  command(command: Command, image: Image): void {
    if (command.type === 'RegisterBrokerCommand') this.#registered(command, image)
    if (command.type !== 'UnregisterBrokerCommand') return
    this.#distrust(command.brokerId)
    this.#epochs.delete(command.brokerId)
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

    const isAnother = before !== undefined && before !== brokerEpoch
    const again = this.#registeredOnce.has(incarnationId ?? '')
    this.#registeredOnce.add(incarnationId ?? '')
    if (isAnother)
      this.#distrust(
        brokerId,
        damaged.map(({ topicId, partition: id }) => keyOf({ topicId, id })),
      )
    if (!isAnother) return

    const wasLate = this.#registeredLate.delete(brokerId)
    if (again) this.#registeredLate.add(brokerId)
    if (previousBrokerEpoch === before) return
    if (!again && !wasLate && this.#foundAll.has(incarnationId ?? ''))
      violated('B8', `broker ${brokerId} counts as one that may have lost records, though it stopped cleanly`)
    this.#distrust(brokerId)
  }

  #distrust(brokerId: number, keys = [...this.#trusted.keys()]): void {
    for (const key of keys)
      this.#trusted.set(key, this.#trusted.get(key)?.filter(id => id !== brokerId) ?? [])
  }

  /** Checks a partition as the command has left it. `before` is null for a new partition. */
  partition(key: string, before: Partition | null, now: Partition, command: Command, image: Image): void {
    const { config } = image.topicById(now.topicId)!
    const { replicas, leader, leaderEpoch } = now
    const isr = membersOf(replicas, now.isr)
    const least = leastIsr(now, config)
    if (before === null) {
      if (isr.length >= least) this.#committing.add(key)
      return void this.#trusted.set(key, isr)
    }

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
      if (this.#committing.has(key)) {
        this.#lossyEpochs.set(key, leaderEpoch)
        this.#lossy(`${leader} comes to lead ${nameOf(image, now)} in epoch ${leaderEpoch}`)
      }
      trusted = [leader]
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
function leastIsr({ replicas, reassignment }: Partition, config: Readonly<Record<string, string>>): number {
  const adding = reassignment === null ? 0 : membersOf(replicas, reassignment.adding).length
  return Math.min(minInsyncReplicas(config), replicas.length - adding)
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
