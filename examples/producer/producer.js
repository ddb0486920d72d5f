import { existsSync, readFileSync } from 'node:fs'
import { Kafka } from 'kafkajs'

const brokers = (process.env.KAFKA_BROKERS ?? 'localhost:19092,localhost:19093,localhost:19094').split(',')
// TLS and a login, if the cluster was started with `dmq up --secure`.
const login = existsSync('.dmq/kafkajs.json') ? JSON.parse(readFileSync('.dmq/kafkajs.json', 'utf8')) : {}
const producer = new Kafka({ ...login, clientId: 'shop', brokers }).producer({ idempotent: true })

await producer.connect()
await producer.send({ topic: 'orders', messages: [{ key: 'o-1', value: '{"sum":12}' }] })
await producer.disconnect()
