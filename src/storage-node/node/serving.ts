import { DmqError } from 'dmq-wire/base/errors'
import type { StorageNode } from './storage-node.ts'

/** A client that fails over to a node that has just started must go on to the next, and not hear that its topic is missing. */
export function requireServing({ node }: { readonly node: StorageNode }): void {
  if (!node.serves)
    throw new DmqError(
      'COORDINATOR_NOT_AVAILABLE',
      node.belowFloor ?? 'this node does not know the cluster yet; try again, or another node',
    )
}
