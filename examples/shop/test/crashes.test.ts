// Customers keep ordering while relays, a worker, a consumer and each broker are killed. Then each order is accounted for.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NewOrder } from '../src/orders.ts'
import { newOrder, type Process, patiently, QUEUES, startScene, until } from './scene.ts'

const CUSTOMERS = ['acme', 'bakery', 'kiosk', 'wholesale']
const SHOPPERS = 12
const CONSUMERS = 3
const STATUSES = ['placed', 'paid', 'shipped']

// Each node is then a process with a real disk, and `kill` is SIGKILL.
process.env.DMQ_TEST_PROCESSES = '1'
const scene = await startScene({ brokers: 3 })
const { cluster, calls, start } = scene

/** What the test has ordered and paid. All expectations come from this, and none from the shop's database. */
const orders: NewOrder[] = []
let isOpen = true

/** A shopper orders again when its last order is confirmed. So the load follows the speed of the machine. */
async function shop(): Promise<void> {
  while (isOpen) {
    const number = orders.length
    const order = newOrder(`o-${number}`, CUSTOMERS[number % CUSTOMERS.length], 100 + number)
    orders.push(order)
    await scene.place(order)
    await scene.pay(order.id)
    await scene.mailed(order.id, 'placed')
  }
}

function moreOrders(): Promise<void> {
  const goal = orders.length + 2 * SHOPPERS
  return until(`${goal} orders are placed`, () => orders.length >= goal)
}

/** Every 23rd call fails, but none twice, which keeps the backoffs short. */
const refused = new Set<string>()
function flaky({ id }: { id: string }): number {
  if (calls.length % 23 !== 0 || refused.has(id)) return 200
  refused.add(id)
  return 503
}

/** Starts a consumer, and again when it has ended, as Kubernetes or systemd would. */
let sales: Process
function superviseSales(): void {
  sales = start('sales')
  sales.child.once('exit', () => scene.stack.disposed || superviseSales())
}

async function killRelays(): Promise<void> {
  for (const TRAP of ['SIGKILL before', 'SIGKILL after'] as const) {
    await start('relay', { TRAP }).prints(/trapped/)
    await moreOrders()
  }
}

/** Kills it when each of its partners has acted on a call, and has not responded yet. */
async function killWorker(worker: Process): Promise<void> {
  const unanswered = new Set(['mail', 'webhook', 'invoice', 'label'])
  scene.decide = call => (unanswered.delete(call.partner) ? new Promise(() => {}) : flaky(call))
  await until('the worker waits for each partner', () => unanswered.size === 0)
  await worker.kill()
  start('worker')
  start('worker')
  await moreOrders()
}

/** So each leader and each coordinator is lost at least once. */
async function killBrokers(): Promise<void> {
  for (const broker of [1, 2, 3].map(id => cluster.broker(id))) {
    await broker.kill()
    await moreOrders()
    await broker.start()
    await cluster.settled(patiently)
  }
}

/** Returns what a partner has done: its first call with each idempotency key, unless it has refused that. */
function actsOf(partner: string): typeof calls {
  const taken = calls.filter(call => call.partner === partner && call.status !== 503)
  return [...Map.groupBy(taken, call => call.id).values()].map(([first]) => first!)
}

test('no order is lost, doubled or reordered when relays, a worker, a consumer and brokers are killed', async t => {
  t.after(() => (isOpen = false))
  scene.decide = flaky
  start('relay')
  start('relay')
  for (let i = 0; i < CONSUMERS; i++) superviseSales()
  const worker = start('worker')

  async function crash(): Promise<void> {
    await moreOrders()
    await killRelays()
    await killWorker(worker)
    await sales.kill()
    await killBrokers()
    isOpen = false
  }
  await Promise.all([crash(), ...Array.from({ length: SHOPPERS }, shop)])
  for (const { id } of orders) await scene.mailed(id, 'shipped')
  await scene.drained()
  await cluster.consumed('sales', patiently)

  const topic = await scene.topic()
  assert.deepEqual(Object.keys(topic).sort(), orders.map(order => order.id).sort())
  const [mails, webhooks, invoices, labels] = ['mail', 'webhook', 'invoice', 'label'].map(actsOf)
  assert.deepEqual(
    [mails, webhooks, invoices, labels].map(acts => acts!.length / orders.length),
    [3, 3, 1, 1],
  )
  for (const order of orders) {
    const { id, email, cents } = order
    const invoice = invoices!.find(call => call.body.order === id)
    const label = labels!.find(call => call.body.order === id)
    const versions = webhooks!.filter(call => call.body.id === id).map(call => call.body.version)
    assert.deepEqual(
      {
        events: [...new Set(topic[id])],
        mails: mails!.filter(call => call.body.to === email).map(call => call.body.subject),
        webhooks: versions.sort(),
        invoice: invoice?.body,
        label: label?.body,
        order: await scene.request('GET', `/orders/${id}`),
      },
      {
        events: STATUSES,
        mails: STATUSES.map(status => `Order ${id} is ${status}`),
        webhooks: [1, 2, 3],
        invoice: { order: id, cents },
        label: { order: id, invoice: invoice?.id },
        order: { ...order, status: 'shipped', version: 3, label: label?.id },
      },
    )
  }
  const shipped = orders.reduce((sum, order) => sum + order.cents, 0)
  assert.deepEqual(await scene.request('GET', '/sales'), { shipped })
  for (const queue of QUEUES) assert.deepEqual(await cluster.deadLetters(queue), [])

  const copies = Object.values(topic).flat().length - 3 * orders.length
  assert.ok(copies > 0, 'the relay that was killed after its send has left copies')
  t.diagnostic(`${orders.length} orders, ${copies} copies of events, ${calls.length} calls at partners`)
})
