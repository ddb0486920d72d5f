import { DmqError, messageOf } from 'dmq-wire/base/errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import type { Broker } from '../../../shared/metadata/broker.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { type Context, metadataEndpoint } from '../context.ts'

export const handleSyncPush = metadataEndpoint(routes.syncPush, async (context, { body }) => {
  const { publisher } = context.controller.duties
  const { brokerId } = registeredAt(context, body.requestingServiceUrl)
  try {
    return { success: true, brokerId, ...(await publisher.pushAll(brokerId)) }
  } catch (error) {
    return { success: false, brokerId, version: null, stateHash: null, reason: messageOf(error) }
  }
})

/** Returns the storage node that is registered there, or throws: nobody can have the controller send the metadata elsewhere. */
function registeredAt({ metadata }: Context, given: string): Broker {
  const wanted = URL.canParse(given) ? new URL(given).origin : null
  const broker = metadata.image
    .brokers()
    .find(({ host, port }) => wanted !== null && new URL(httpUrl(host, port)).origin === wanted)
  if (broker !== undefined) return broker
  throw new DmqError(
    'INVALID_REQUEST',
    `body requestingServiceUrl: no storage node is registered at ${JSON.stringify(given)}; GET /brokers lists them`,
  )
}
