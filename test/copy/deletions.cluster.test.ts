import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { runDmq } from '../harness/cli.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'

const home = mkdtempSync(join(tmpdir(), 'dmq-deletions-'))
const backup = join(home, 'backup')
let beforeDeletions: string
after(() => rmSync(home, { recursive: true }))

before(async () => {
  await using source = await InnerCluster.start()
  const backUp = () => source.dmq('copy', '--from', `kafka://${source.nodes.addresses[0]}`, '--to', backup)
  const write = (topic: string, lines: string) => runDmq(source.url, lines, ['produce', topic])
  for (const topic of ['customers', 'expired', 'orders']) await source.dmq('topic', 'create', topic)
  for (const queue of ['payouts', 'orders']) await source.dmq('queue', 'create', queue)
  for (const topic of ['payouts', 'orders']) await write(topic, '1\n2')
  await write('customers', 'erased\nerased\nkept')
  await write('expired', 'taken by retention')
  await backUp()
  beforeDeletions = new Date().toISOString()

  for (const queue of ['payouts', 'orders']) await source.dmq('queue', 'delete', queue, '--yes')
  await source.dmq('topic', 'delete-records', 'customers', '--before', '2')
  await source.dmq('topic', 'alter', 'expired', '-c', 'retention.bytes=0', '--yes')
  await until('retention has run', async () => (await source.dmq('consume', 'expired')) === '')
  await source.dmq('topic', 'alter', 'expired', '--reset', 'retention.bytes')
  await write('expired', 'erased\nkept')
  await backUp()
  await source.dmq('topic', 'delete-records', 'expired', '--before', '2')
  await backUp()
})

const restored = (...flags: string[]) => restoredFrom(backup, ...flags)

async function restoredFrom(folder: string, ...flags: string[]) {
  await using target = await InnerCluster.start()
  const { code, err } = await runDmq(target.url, '', [
    'copy',
    '--from',
    folder,
    '--to',
    target.url,
    '--finish',
    ...flags,
  ])
  assert.equal(code, 0, err)
  const names = JSON.parse(await target.dmq('topic', 'list', '--json')).map(({ topicName }: any) => topicName)
  const values: Record<string, string> = {}
  for (const name of names.filter((one: string) => !/^__|^dlq|scheduled/.test(one)))
    values[name] = (await target.dmq('consume', name, '--values')).trim().replaceAll('\n', ', ')
  const { queues } = (await target.read('/queues')).body
  const spared = names.includes('orders.scheduled') ? await target.dmq('queue', 'delete', 'orders') : ''
  return { values, queues: queues.map(({ name }: any) => name).sort(), err, spared }
}

test('a restore leaves out what was deleted on purpose, and names it; what retention took comes back', async () => {
  const { values, queues, err } = await restored()
  assert.deepEqual(values, { customers: 'kept', expired: 'taken by retention, kept', orders: '1, 2' })
  assert.deepEqual(queues, [])
  assert.match(err, /deleted on purpose at .*: the topic payouts\. --topic payouts or an earlier --until/)
  assert.match(err, /the offsets 0 to 1 of customers-0\. --with-deleted/)
  assert.match(err, /the queue orders\. --with-deleted/)
})

test('--with-deleted, an earlier --until and --topic bring it back', async () => {
  const all = {
    customers: 'erased, erased, kept',
    expired: 'taken by retention, erased, kept',
    orders: '1, 2',
    payouts: '1, 2',
  }
  const outcomes = [
    await restored('--with-deleted'),
    await restored('--until', beforeDeletions),
    await restored('--topic', 'payouts'),
  ]
  assert.deepEqual(
    outcomes.map(({ values, queues }) => [values, queues]),
    [
      [all, ['orders', 'payouts']],
      [{ ...all, expired: 'taken by retention' }, ['orders', 'payouts']],
      [{ payouts: '1, 2' }, ['payouts']],
    ],
  )
})

test('--topic brings back the queue of a topic that was spared, which is still older than it, and names no other queue', async () => {
  const { queues, err, spared } = await restored('--topic', 'orders')
  assert.deepEqual(queues, ['orders'])
  assert.doesNotMatch(err, /left out/)
  assert.match(spared, /orders is older than the queue/)
})

async function sourceFor(name: string) {
  const source = await InnerCluster.start()
  const folder = join(home, name)
  const backUp = (...flags: string[]) =>
    source.dmq('copy', '--from', `kafka://${source.nodes.addresses[0]}`, '--to', folder, ...flags)
  return Object.assign(source, { folder, backUp })
}

test('a queue that was made again is restored, also after a run that has not read it', async () => {
  await using source = await sourceFor('again')
  await source.dmq('queue', 'create', 'pay')
  await source.dmq('queue', 'delete', 'pay', '--yes')
  await source.dmq('queue', 'create', 'pay')
  await runDmq(source.url, '1', ['produce', 'pay'])
  await source.backUp()
  await source.backUp('--without-groups')
  assert.deepEqual((await restoredFrom(source.folder)).queues, ['pay'])
})

test('the deletion of the last queue of a cluster is saved', async () => {
  await using source = await sourceFor('last')
  await source.dmq('queue', 'create', 'pay')
  await runDmq(source.url, '1', ['produce', 'pay'])
  await source.backUp()
  await source.dmq('queue', 'delete', 'pay', '--yes')
  await source.backUp()
  await assert.rejects(
    restoredFrom(source.folder),
    /deleted on purpose .* the topic pay\.[\s\S]*nothing to copy/,
  )
})
