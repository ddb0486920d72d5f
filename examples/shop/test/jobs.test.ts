import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newOrder, patiently, startScene, until } from './scene.ts'

const scene = await startScene()
const { cluster, dmq, calls, place, pay, mailed, request, start } = scene
const LOCK_MS = 600_000
await scene.lengthenLocks(LOCK_MS)
start('relay')
let worker = start('worker')

const mailsOf = (id: string) =>
  calls
    .filter(call => call.body.to === `${id}@example.com`)
    .map(call => `${call.body.subject}: ${call.status}`)
const stepsOf = (id: string) => calls.filter(call => call.body.order === id)

async function runExport() {
  const { id } = await request('POST', '/exports')
  await dmq.queue('exports').result(id, { signal: AbortSignal.timeout(patiently.withinMs) })
  return request('GET', `/exports/${id}`)
}

const fileWithId = (id: unknown) => calls.find(call => call.id === id)!.body

test('an export has a file for each customer, and their index', async () => {
  assert.deepEqual(fileWithId((await runExport()).result.file).lines, [])

  for (const order of [
    newOrder('e-1', 'acme', 100),
    newOrder('e-2', 'bakery', 200),
    newOrder('e-3', 'acme', 300),
  ])
    await place(order)
  const { phase, result } = await runExport()
  assert.deepEqual([phase, result.orders], ['completed', 3])
  assert.deepEqual((fileWithId(result.file).lines as string[]).map(fileWithId), [
    { name: 'acme.csv', lines: ['e-1,placed,100', 'e-3,placed,300'] },
    { name: 'bakery.csv', lines: ['e-2,placed,200'] },
  ])
})

test('an export names its children by their customers, and a repeated call has the key of the first', async () => {
  const refused = new Set<unknown>()
  scene.decide = ({ partner, body }) => {
    if (partner !== 'file' || refused.has(body.name)) return 200
    refused.add(body.name)
    return 503
  }
  const { length } = calls
  const { id } = await request('POST', '/exports')
  await dmq.queue('exports').result(id, { signal: AbortSignal.timeout(patiently.withinMs) })
  const files = calls.slice(length).filter(call => call.partner === 'file')
  assert.deepEqual([files.length, new Set(files.map(call => call.key)).size], [6, 3])
  assert.equal((await dmq.queue('export-parts').job(`${id}.acme`))?.phase, 'completed')
})

test('a mail is retried, and the later mails of its order wait for it', async () => {
  // It fails until the next mail is in the queue.
  let failures = 0
  scene.decide = async ({ key, partner }) => {
    if (partner !== 'mail' || key !== 'retried.1') return 200
    const isNextWaiting = (await dmq.queue('mails').key('retried')).blocked > 0
    if (failures > 0 && isNextWaiting) return 200
    failures++
    return 503
  }
  await place(newOrder('retried'))
  await pay('retried')
  await mailed('retried', 'shipped')
  assert.deepEqual(mailsOf('retried'), [
    ...Array(failures).fill('Order retried is placed: 503'),
    'Order retried is placed: 200',
    'Order retried is paid: 200',
    'Order retried is shipped: 200',
  ])
})

test('the webhooks of a paused customer hold up neither its mails nor its shipment', async () => {
  const webhooksOf = (id: string) => calls.filter(call => call.partner === 'webhook' && call.body.id === id)
  await dmq.queue('webhooks').setKey('paused', { isPaused: true })
  await place(newOrder('held', 'paused'))
  await pay('held')
  await mailed('held', 'shipped')
  assert.deepEqual(webhooksOf('held'), [])

  await dmq.queue('webhooks').setKey('paused', { isPaused: false })
  await scene.drained()
  assert.deepEqual([webhooksOf('held').length, mailsOf('held').length], [3, 3])
})

test('a shipment whose steps all run again changes nothing', async () => {
  await place(newOrder('again'))
  await pay('again')
  await mailed('again', 'shipped')
  const order = await request('GET', '/orders/again')
  await dmq.queue('shipments').send(order)
  await cluster.drained('shipments', patiently)
  assert.deepEqual(await request('GET', '/orders/again'), order)
  assert.equal(new Set(stepsOf('again').map(call => call.id)).size, 2)
})

test('a copy of an event causes no second invoice or label', async () => {
  await place(newOrder('copied'))
  const paid = await pay('copied')
  await mailed('copied', 'shipped')
  await cluster.produce('orders', { key: 'copied', value: JSON.stringify(paid) })
  await scene.drained()
  assert.equal(new Set(stepsOf('copied').map(call => call.id)).size, 2)
})

test('a shipment goes on at the step at which it has failed, died, or lost its worker', async () => {
  const answers = [503, 422, new Promise<number>(() => {}), 200]
  scene.decide = ({ partner }) => (partner === 'label' ? answers.shift()! : 200)
  await place(newOrder('steps'))
  await pay('steps')

  const [dead] = await cluster.deadLetters('shipments', { atLeast: 1, ...patiently })
  assert.match(dead!.reason, /^label responds with 422/)
  assert.ok(await dmq.queue('shipments').retry(dead!.id))

  await until(
    'the third call for the label',
    () => stepsOf('steps').filter(call => call.partner === 'label')[2],
  )
  await worker.kill()
  // The broker may not have noticed the kill yet, and would give the job to that worker's open request.
  await dmq.queue('shipments').pause()
  await cluster.advance(LOCK_MS, { endLocks: true })
  await dmq.queue('shipments').resume()
  worker = start('worker')
  await mailed('steps', 'shipped')

  const [invoice, ...labels] = stepsOf('steps')
  assert.deepEqual(
    labels.map(({ partner, status, body }) => [partner, status, body.invoice]),
    [503, 422, undefined, 200].map(status => ['label', status, invoice!.id]),
  )
  const { label } = await request('GET', '/orders/steps')
  assert.deepEqual(new Set(labels.map(call => call.id)), new Set([label]))
})

test("a customer's webhook does not wait behind the backlog of another", async () => {
  scene.decide = () => 200
  const webhooks = dmq.queue('webhooks')
  await scene.drained()
  await webhooks.pause()
  const ids = Array.from({ length: 30 }, (_, i) => `bulk-${i}`)
  for (const id of ids) await place(newOrder(id, 'wholesale'))
  for (const id of ids) await mailed(id, 'placed')
  await place(newOrder('single', 'kiosk'))
  await mailed('single', 'placed')
  const single = (await cluster.jobs('webhooks')).find(job => job.key === 'kiosk')!

  const events = await webhooks.events({ signal: AbortSignal.timeout(patiently.withinMs) })
  await webhooks.resume()
  const begun: unknown[] = []
  for await (const { event, id } of events) if (event === 'active' && begun.push(id) === 5) break
  // With `maxRunningPerKey` alone it would be the sixth.
  assert.ok(begun.includes(single.id), `the first were ${begun}`)
})
