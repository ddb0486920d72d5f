import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'

export async function startBilling({ brokers }) {
  const client = { clientId: 'billing', bootstrapBrokers: brokers }
  const producer = new Producer({ ...client, idempotent: true, serializers: stringSerializers })
  const consumer = new Consumer({ ...client, groupId: 'billing', deserializers: stringDeserializers })
  const from = { topics: ['orders'], mode: 'committed', fallbackMode: 'earliest' }
  const orders = await consumer.consume({ ...from, autocommit: false, maxWaitTime: 50 })
  const billing = orders.forEach(async order => {
    const value = JSON.stringify({ due: JSON.parse(order.value).sum })
    await producer.send({ messages: [{ topic: 'bills', key: order.key, value }] })
    await order.commit()
  })
  return { stop: () => Promise.all([billing, consumer.close(true), producer.close()]) }
}
