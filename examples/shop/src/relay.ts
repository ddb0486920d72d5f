// Sends the outbox to the topic. Any number of relays may run, and each may crash or freeze at any line:
// - No event is lost, because its row is deleted only after the brokers have acknowledged it. There is no cursor,
//   which would skip a transaction that takes a low id and commits late.
// - No event overtakes another of its order, because it is not read before the earlier row is deleted.
// - A copy of an event can follow at any time, as from a relay that wakes up. So readers drop what they have seen.

import { setTimeout } from 'node:timers/promises'
import { compatibilityPartitioner, ProduceAcks, Producer, stringSerializers } from '@platformatic/kafka'
import { config } from './config.ts'
import { inTransaction } from './database.ts'
import { TOPIC } from './queues.ts'

type Row = { id: string; key: string; value: string; headers: Record<string, string> }

const OLDEST_OF_EACH_ORDER = `
  select id, order_id as key, event::text as value, headers from outbox
  where not exists (select from outbox earlier where earlier.order_id = outbox.order_id and earlier.version < outbox.version)
  order by id limit 100
  for update skip locked`

export async function runRelay(signal: AbortSignal): Promise<void> {
  const producer = new Producer({
    clientId: 'relay',
    bootstrapBrokers: config.kafkaBrokers,
    serializers: stringSerializers,
    // A key then has the same partition as with Java's client, and with `dmq produce`.
    partitioner: compatibilityPartitioner,
  })

  const sendBatch = (): Promise<number> =>
    inTransaction(async transaction => {
      // If this relay hangs, PostgreSQL ends its session, and other relays get its rows.
      await transaction.query(`set local idle_in_transaction_session_timeout = ${config.relayLockMs}`)
      const { rows } = await transaction.query<Row>(OLDEST_OF_EACH_ORDER)
      if (rows.length === 0) return 0
      const messages = rows.map(({ key, value, headers }) => ({ topic: TOPIC, key, value, headers }))
      // This client ignores `acks` in its constructor. With its default, an event can be lost with its leader.
      await producer.send({ messages, acks: ProduceAcks.ALL })
      await transaction.query('delete from outbox where id = any($1)', [rows.map(row => row.id)])
      return rows.length
    })

  while (!signal.aborted) {
    try {
      if ((await sendBatch()) === 0) await setTimeout(100)
    } catch (error) {
      console.error(`relay: ${error}`)
      await setTimeout(1_000)
    }
  }
  await producer.close()
}
