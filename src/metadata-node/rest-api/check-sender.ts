import { DmqError } from 'dmq-wire/base/errors'
import type { Route } from 'dmq-wire/rest/route'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { Call } from '../../shared/rest/endpoint.ts'
import type { RecordHolders } from '../node/record-holders.ts'
import type { Context } from './context.ts'

type Parts = Pick<Context, 'consensus' | 'metadata' | 'strangers'> & {
  readonly holders: Pick<RecordHolders, 'heard'>
}

/**
 * Refuses a write of a storage node that is not the registered process. A broker epoch cannot tell: a copy that has registered
 * in a copy of the cluster may have got the same. Throws STALE_BROKER_EPOCH, after which a storage node registers.
 */
export function checkStorageSender(
  { consensus, metadata, strangers, holders }: Parts,
  route: Route,
  { sender }: Call,
): undefined {
  if (sender?.kind !== 'storage' || sender.incarnationId === null) return
  const clusterId = consensus.configuration?.clusterId
  if (clusterId === undefined) return void holders.heard(sender)
  if (sender.clusterId !== null && sender.clusterId !== clusterId)
    strangers.refused(
      sender,
      `it holds the records of cluster ${sender.clusterId}, and this is cluster ${clusterId}`,
      sender.clusterId,
    )

  // Only the controller's metadata is sure to have the newest registration.
  if (!consensus.leadership.ready || route.method === 'GET' || route.name === routes.registerBroker.name)
    return
  const registered = metadata.image.broker(sender.id)
  if (registered !== undefined && registered.incarnationId !== sender.incarnationId)
    throw new DmqError(
      'STALE_BROKER_EPOCH',
      `broker ${sender.id} is registered by another process: register again`,
    )
}
