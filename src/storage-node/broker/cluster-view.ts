import type { ForeignNodes } from '../../shared/base/foreign-nodes.ts'
import type { Image } from '../../shared/metadata/image.ts'
import type { ControllerRequests } from '../node/controller-requests.ts'
import type { ChangedPartitions } from '../node/copy/changed-partitions.ts'

/** The cluster, as this broker knows it. */
export type ClusterView = {
  readonly brokerId: number
  /** Epoch of the registration of this process; null: it has none. */
  readonly brokerEpoch: number | null
  readonly incarnationId: string
  readonly url: string
  readonly strangers: ForeignNodes
  readonly image: Image
  readonly clusterId: string | null
  /** Grows with each `dmq recover`. */
  readonly recoveryEpoch: number
  /**
   * Milliseconds by which this node's clock is ahead of the controller's; 0: it is not. Nothing is deleted for its age before both clocks say
   * that it is old enough: one of them may be wrong.
   */
  readonly clockAheadMs: number
  /** True: this node's copy of the metadata has the registration of this very process, which may lead. Older metadata says nothing about it. */
  readonly serves: boolean
  /** True: this node reaches no controller, so {@link image} may be out of date. */
  readonly lacksController: boolean
  readonly changedPartitions: ChangedPartitions
  readonly controller: Pick<ControllerRequests, 'alterPartitions'>
}
