// npm run screenshots: makes the pictures of the manual anew, from a real cluster. It needs chromium on the PATH.
// npm run screenshots -- FOLDER: every page instead: empty, healthy and broken, wide and at 360 px.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Partitioners } from 'kafkajs'
import { connect } from '../packages/dmq-queue/src/index.ts'
import { launch, Visit } from '../test/harness/console/browser.ts'
import { patientClient } from '../test/harness/kafka/kafkajs.ts'
import { createTopic, startKafkaCluster } from '../test/harness/kafka-cluster.ts'

const [everyPageIn] = process.argv.slice(2)
const folder = everyPageIn ?? join('docs', 'images')
/** The charts have a point every 15 s. */
const TRAFFIC_MS = everyPageIn === undefined ? 240_000 : 35_000
const IN_THE_MANUAL = ['broken-now', 'healthy-records', 'healthy-groups', 'healthy-queue', 'broken-timeline']

const LISTS = {
  now: '',
  topics: 'topics',
  groups: 'groups',
  brokers: 'brokers',
  quorum: 'quorum',
  timeline: 'timeline',
  access: 'access',
}
const DETAILS = {
  records: 'topics/orders',
  record: 'topics/orders?record=0:3',
  partitions: 'topics/clicks/partitions',
  settings: 'topics/orders/settings',
  group: 'groups/analytics',
  queue: 'queues/webhooks',
  keys: 'queues/webhooks/keys?order=failures',
  dead: 'queues/webhooks?state=dead',
  repeating: 'queues/webhooks/repeating',
  subscription: 'queues/invoices/subscription',
  held: 'queues/invoices/keys?order=dead',
  steps: 'queues/refunds?job=r-17',
  readers: 'topics/orders/queues',
  broker: 'brokers/103',
  diff: 'timeline?by=topics&from=12&to=99999',
  replay: 'timeline/replay?step=3',
}

mkdirSync(folder, { recursive: true })
await using cluster = await startKafkaCluster(3, [], 3)
await using browser = await launch()
const controller = await cluster.controller()
await using visit = await Visit.open(browser, cluster.metadata.find(node => node !== controller)!.url)

/** `button` opens a dialog on each page. */
async function shoot(
  state: string,
  places: Readonly<Record<string, string>>,
  button?: RegExp,
): Promise<void> {
  const { page } = visit
  for (const [name, place] of Object.entries(places)) {
    if (everyPageIn === undefined && !IN_THE_MANUAL.includes(`${state}-${name}`)) continue
    await visit.go(place.replace('99999', (await cluster.read('/cluster/summary')).body.version))
    if (button !== undefined) await page.getByRole('button', { name: button }).click()
    await sleep(1_200)
    await page.setViewportSize({
      width: 1_280,
      height: name === 'groups' ? 300 : name === 'queue' ? 900 : 720,
    })
    await page.screenshot({ path: join(folder, `${state}-${name}.png`) })
    if (everyPageIn === undefined) continue
    await page.setViewportSize({ width: 360, height: 1_400 })
    await page.emulateMedia({ colorScheme: 'dark' })
    await page.screenshot({ path: join(folder, `${state}-${name}-360.png`) })
    await page.emulateMedia({ colorScheme: 'light' })
  }
}

await shoot('empty', LISTS)

const safe = { numPartitions: 6, replicationFactor: 3 }
for (const name of ['orders', 'payments', 'shipments']) await createTopic(cluster, name, safe)
await createTopic(cluster, 'customers', { ...safe, config: { 'cleanup.policy': 'compact' } })
await createTopic(cluster, 'clicks', { numPartitions: 6, replicationFactor: 1 })
const kafka = await patientClient(cluster)
const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
await producer.connect()
const groups = [
  ['billing', 'orders', 0],
  ['shipping', 'payments', 0],
  ['analytics', 'clicks', 40],
] as const
const consumers = await Promise.all(
  groups.map(async ([groupId, topic, slowMs]) => {
    const consumer = kafka.consumer({ groupId })
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ autoCommitInterval: 1_000, eachMessage: () => sleep(slowMs) })
    return consumer
  }),
)

await using dmq = connect({ urls: cluster.storage.map(({ url }) => url) })
const webhooks = await dmq.createQueue<{ order: string }>('webhooks', {
  fair: true,
  attempts: 2,
})
webhooks.work(
  async ({ value }) => {
    await sleep(700)
    if (value.order.endsWith('13')) throw new Error('the receiver has answered 503')
  },
  { concurrency: 10, onError: () => {} },
)

await webhooks.repeat('daily-digest', { order: 'o-13' }, { every: '10s' })
const invoices = await dmq.createQueue<{ id: string }>('invoices', {
  topic: 'orders',
  where: 'total > 20',
  keyBy: 'customer.id',
  order: 'key',
  attempts: 1,
})
invoices.work(({ value }) => value.id.endsWith('13') && Promise.reject(new Error('no address')), {
  onError: () => {},
})

const refunds = await dmq.createQueue('refunds')
refunds.work(async job => {
  await job.step('look-up', () => ({ order: 'o-10017', total: 84.5 }))
  await job.sleep('cool-off', '1s')
  await job.waitForSignal('approved', { timeout: '1d' })
})
await refunds.send({ order: 'o-10017' }, { id: 'r-17', key: 'c-7' })

let number = 10_000
for (const end = Date.now() + TRAFFIC_MS; Date.now() < end; await sleep(250)) {
  const order = () => {
    const id = `o-${++number}`
    const items = [{ sku: `s-${(number * 7) % 90}`, count: 1 + (number % 3) }]
    const value = {
      id,
      customer: { id: `c-${number % 41}` },
      total: ((number * 3_779) % 20_000) / 100,
      items,
    }
    return { key: id, value: JSON.stringify(value), headers: { source: 'shop' } }
  }
  const length = Math.round(8 + 4 * Math.sin(Date.now() / 25_000) + 3 * Math.sin(Date.now() / 7_000))
  const topicMessages = ['orders', 'payments', 'clicks'].map(topic => ({
    topic,
    messages: Array.from({ length }, order),
  }))
  await producer.sendBatch({ topicMessages })
  const paid = topicMessages[0]!.messages.filter((_, i) => i % 2 === 0)
  await webhooks.sendMany(
    paid.map(({ key }, i) => ({ name: 'order.paid', key: `shop-${i}`, value: { order: key } })),
  )
}
await shoot('healthy', { ...LISTS, ...DETAILS })
await shoot('signal', { steps: DETAILS.steps }, /Send signal/)

await Promise.all([producer, ...consumers].map(client => client.disconnect()))
await dmq.close({ graceMs: 0 })
await controller.end('SIGKILL')
await cluster.controller()
await cluster.storage[2]!.end('SIGTERM')
await visit.go('')
await visit.sees(/cannot be read or written/)
await shoot('broken', { ...LISTS, ...DETAILS })
