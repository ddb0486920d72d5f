import { requestOf } from 'dmq-wire/rest/request'
import { onCluster } from 'dmq-wire/security/acl'
import { unregisterBroker } from '../../../shared/protocol/kafka/apis/unregister-broker.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { handler } from '../handler.ts'
import { change, refusal } from './controller-change.ts'

export const handleUnregisterBroker = handler(
  unregisterBroker,
  onCluster('ALTER'),
  async (context, { brokerId }) => ({
    throttleTimeMs: 0,
    ...(brokerId < 0
      ? refusal('BROKER_ID_NOT_REGISTERED', `there is no broker ${brokerId}`)
      : await change(context, requestOf(routes.unregisterBroker, { params: { brokerId } }))),
  }),
)
