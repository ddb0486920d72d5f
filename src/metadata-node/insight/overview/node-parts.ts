import type { ForeignNodes } from '../../../shared/base/foreign-nodes.ts'
import type { Consensus } from '../../consensus/consensus.ts'
import type { Controller } from '../../controller/controller.ts'
import type { StorageAsker } from '../../node/storage-requests.ts'

/** The parts of a metadata node from which its views of the cluster are made. */
export type NodeParts = StorageAsker & {
  readonly nodeId: number
  readonly consensus: Consensus
  readonly controller: Controller
  readonly strangers: ForeignNodes
  /** Returns what this node waits for before it is in a quorum. Null: it is in one. */
  readonly waitsFor?: () => string | null
  /** REST address of a metadata node, if it is known. */
  readonly urlOf: (nodeId: number) => string | undefined
}
