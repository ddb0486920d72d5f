import type { HostedPartition } from '../../../src/storage-node/broker/hosted-partition.ts'
import { keyOf } from '../invariants/brokers-names.ts'
import { type StoredLog, storedLog } from './stored-log.ts'

/** A replica that leads, as the checks see it. */
export type ActingReplica = {
  readonly key: string
  readonly brokerId: number
  readonly epoch: number
  readonly log: StoredLog
}

/** Hears what leaders do, as seen from outside. */
export type ReplicaObserver = {
  /** Called for followers, too. */
  changed(held: HostedPartition): void
  leads(replica: ActingReplica): void
  leadsNoMore(replica: ActingReplica): void
  commits(replica: ActingReplica): void
}

/** Reports when the replicas of one process begin to lead, stop leading, and commit. */
export class WatchedReplicas {
  readonly #brokerId: number
  readonly #logs: Map<string, StoredLog>
  readonly #observer: ReplicaObserver
  /** Leaders by partition, as they were last reported. */
  readonly #leading = new Map<string, ActingReplica>()

  constructor(brokerId: number, logs: Map<string, StoredLog>, observer: ReplicaObserver) {
    this.#brokerId = brokerId
    this.#logs = logs
    this.#observer = observer
  }

  changed(held: HostedPartition): void {
    this.#observer.changed(held)

    const { isLeader, epoch, highWatermark } = held.replica
    const key = keyOf(held)
    const before = this.#leading.get(key)
    if (before !== undefined && (!isLeader || before.epoch !== epoch)) this.#resigned(before)
    if (!isLeader) return
    const log = storedLog(this.#logs, key)
    const acting = { key, brokerId: this.#brokerId, epoch, log }
    if (before?.epoch !== epoch) {
      this.#leading.set(key, acting)
      this.#observer.leads(acting)
    }
    if (highWatermark <= log.highWatermark) return
    log.highWatermark = highWatermark
    this.#observer.commits(acting)
  }

  #resigned(acting: ActingReplica): void {
    this.#leading.delete(acting.key)
    this.#observer.leadsNoMore(acting)
  }

  /** Reports that none of them leads any more: the process is gone. */
  end(): void {
    for (const acting of [...this.#leading.values()]) this.#resigned(acting)
  }
}
