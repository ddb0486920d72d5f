import { unregisterBroker } from '../../../protocol/kafka/apis/unregister-broker.ts'
import { handler } from '../handler.ts'
import { change } from './controller-change.ts'

export const handleUnregisterBroker = handler(unregisterBroker, async (context, { brokerId }) => ({
  throttleTimeMs: 0,
  ...(await change(context, { method: 'DELETE', path: `/brokers/${brokerId}` })),
}))
