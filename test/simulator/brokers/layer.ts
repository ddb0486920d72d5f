import type { ForeignNode } from '../../../src/shared/base/foreign-nodes.ts'
import type { Command } from '../../../src/shared/metadata/command.ts'
import type { Image } from '../../../src/shared/metadata/image.ts'
import type { Partition } from '../../../src/shared/metadata/table/partition-table.ts'
import type { Chance } from '../../harness/chance.ts'
import type { RestoredCluster } from '../restores/restored-cluster.ts'
import type { BrokerPlan } from './plan.ts'
import type { BrokerRun } from './run.ts'

/** A feature that is laid over a run of any kind, with its own work, faults and rules. The calls come in this order. */
export type Layer = {
  /** The last layer plans first. */
  plan?(drawn: BrokerPlan, chance: Chance): BrokerPlan
  /** Called before the first node starts. */
  attach(run: BrokerRun): void
  /** Called when the nodes run, before any work or fault. The operator deletes no topic that exists by then. */
  prepare?(): Promise<void>
  /** Called when the run's own work has begun, together with its faults. */
  start?(): void
  stopFaults?(): void
  /** Called when the cluster is well again, while the run's own work may go on. */
  calm?(): Promise<void>
  /** Called when all else has come to rest. */
  settle?(): Promise<void>
  /** Called with a cluster that was restored from snapshots of this run, if it takes any. */
  restored?(cluster: RestoredCluster): Promise<void>
  detach?(): void

  /** The topics that {@link restored} needs. No disk is lost there while it has the only replica of one that is in sync. */
  readonly restoredTopics?: readonly string[]
  /** True if it creates queues. One entry of the Raft log may have several of them, and the topic of their groups. */
  readonly createsQueues?: boolean
  /** True if it changes the cluster until {@link settle}, so that there can be no long silence. */
  readonly keepsWorking?: boolean
  versionSeen?(image: Image, command: Command): void
  partitionChanged?(image: Image, before: Partition | null, now: Partition): void
  /** Returns whether a broker was right to refuse this node. */
  expectsRefusal?(brokerId: number, stranger: ForeignNode): boolean
}
