import { membersOf } from '../../../src/shared/metadata/replication.ts'
import type { Partition } from '../../../src/shared/metadata/table/partition-table.ts'
import type { BrokerInvariants } from '../invariants/brokers.ts'
import { keyOf } from '../invariants/brokers-names.ts'
import type { RecordInvariants } from '../invariants/brokers-records.ts'
import type { StoredLog } from './stored-log.ts'
import type { ActingReplica } from './watched-replicas.ts'
import type { BrokerWorld } from './world.ts'

type Change = { readonly before: Partition | null; readonly now: Partition }

/**
 * The logs of ISR members whose registered process runs. Each must hold what is committed: when the member enters the
 * ISR, and whenever its leader commits more. It is not known yet what the other members have lost.
 */
export class InSyncLogs {
  readonly #world: BrokerWorld
  readonly #invariants: BrokerInvariants
  readonly #records: RecordInvariants

  constructor(world: BrokerWorld, invariants: BrokerInvariants, records: RecordInvariants) {
    this.#world = world
    this.#invariants = invariants
    this.#records = records
  }

  /** Checks the logs of members that have entered an ISR. */
  changed(partitions: readonly Change[]): void {
    for (const { before, now } of partitions) {
      const were = before === null ? [] : membersOf(before.replicas, before.isr)
      const entered = membersOf(now.replicas, now.isr).filter(id => !were.includes(id))
      for (const [brokerId, log] of this.#running(keyOf(now), entered))
        this.#records.enters(keyOf(now), brokerId, now.leaderEpoch, log)
    }
  }

  /** Checks a commit against the logs of the ISR. A leader by older metadata has another ISR: its commit is checked without them. */
  commits({ key, brokerId, epoch, log }: ActingReplica): void {
    const newest = this.#invariants.partitionOf(key)
    const leads = newest?.leader === brokerId && newest.leaderEpoch === epoch
    const others = leads ? membersOf(newest.replicas, newest.isr).filter(id => id !== brokerId) : []
    this.#records.commits(key, brokerId, epoch, log, this.#running(key, others))
  }

  #running(key: string, brokerIds: readonly number[]): [brokerId: number, log: StoredLog][] {
    return this.#world.machines
      .filter(({ id, process }) => {
        const registered = this.#invariants.brokerEpochOf(id)
        return brokerIds.includes(id) && registered !== null && process?.node?.brokerEpoch === registered
      })
      .flatMap(({ id, logs }) => {
        const log = logs.get(key)
        return log === undefined ? [] : [[id, log] as [number, StoredLog]]
      })
  }
}
