import { DmqError } from 'dmq-wire/base/errors'
import type { Route } from 'dmq-wire/rest/route'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { StorageUpdate } from '../../shared/protocol/rest/storage-update.ts'
import type { Call } from '../../shared/rest/endpoint.ts'
import type { Broker } from '../broker/broker.ts'
import type { StorageNode } from '../node/storage-node.ts'

/** Refuses the requests that copies of other nodes send to a storage node. Returns nothing if there is nothing to wait for. */
export function checkSender(
  { metadataSenders }: Pick<StorageNode, 'metadataSenders'>,
  broker: Pick<Broker, 'peerFault'>,
  route: Route,
  { sender, body }: Call,
): Promise<void> | undefined {
  if (sender?.incarnationId == null)
    return isRoute(route, routes.receiveMetadata)
      ? metadataSenders.checkPush(sender, body as StorageUpdate)
      : undefined
  // By the status a copy finds out that it is one, and an empty voter that there are records.
  if (route.needs === 'nothing' || isRoute(route, routes.storageStatus)) return undefined
  if (sender.kind === 'metadata') return metadataSenders.check(sender)

  const { id: brokerId, incarnationId, url } = sender
  return broker.peerFault({ brokerId, incarnationId, url: url ?? undefined }).then(fault => {
    if (fault !== null)
      throw new DmqError('NODE_NOT_RECOGNIZED', `storage node ${brokerId} is refused: ${fault}`)
  })
}

function isRoute({ name, prefix }: Route, route: Route): boolean {
  return name === route.name && prefix === route.prefix
}
