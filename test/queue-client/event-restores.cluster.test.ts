// Subscriptions whose topics or queues are deleted, made again or restored.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { READY_MAX } from 'dmq-wire/rest/job-limits'
import { until } from '../harness/until.ts'
import { create, dmq, drain, numbers, scene, useScene, valuesOf, write } from './event-scene.ts'

useScene()

test('a topic that is made again is read from its start, under new run ids', async () => {
  const queue = await create('follower', { topic: 'refilled' })
  await write('refilled', 'old')
  const [old] = await drain(queue)
  await scene.cluster.deleteTopic('refilled')
  await scene.cluster.createTopic('refilled')
  await write('refilled', 'new')
  const jobs = await drain(queue)
  assert.deepEqual(
    jobs.map(({ value, runId }) => [value, runId === old!.runId]),
    [['new', false]],
  )
})

test('a queue whose topic is deleted shows its jobs, says why they wait, and leaves nothing behind', async () => {
  const queue = await create('orphan', { topic: 'deleted' })
  await queue.send(1)
  await scene.cluster.deleteTopic('deleted')
  assert.equal((await queue.counts()).available, 1)
  assert.match((await dmq('explain', 'queue', 'orphan')).out, /the topic of the queue orphan is deleted/)
  assert.equal((await dmq('queue', 'delete', 'orphan', '--yes')).code, 0)
  assert.doesNotMatch((await dmq('topic', 'list')).out, /orphan/)
})

test('a queue that has read further than its restored topic goes back to the end of that', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const { cluster } = scene
  const copy = async (...args: string[]) =>
    assert.partialDeepStrictEqual(await dmq('copy', '--topic', 'lost', ...args), { code: 0 })
  const queue = await create('survivor', { topic: 'lost' })
  await write('lost', 'kept')
  await copy('--from', `kafka://${cluster.brokers[0]}`, '--to', folder)
  await write('lost', ...numbers(READY_MAX))
  await until('it pauses', async () => (await queue.counts()).available === READY_MAX)
  await cluster.deleteTopic('lost')
  await copy('--from', folder, '--to', cluster.restUrl, '--finish')
  await write('lost', ...numbers(READY_MAX + 100).map(() => 'new'))
  const jobs = await drain(queue)
  const countOf = (value: string) => jobs.filter(job => job.value === value).length
  assert.deepEqual([countOf('kept'), countOf('new')], [1, READY_MAX + 100])
  assert.equal(new Set(jobs.map(({ runId }) => runId)).size, jobs.length)
})

test('a job that was sent behind unread events of its key stays behind them in a restore', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const { cluster } = scene
  const queue = await create('behind', { order: 'key' })
  const events = numbers(READY_MAX + 600).map(n => ({ key: `${n}`, value: `${n}` }))
  await cluster.produce('behind', ...events)
  const { key } = events.at(-1)!
  await queue.send('sent', { key })
  for (const args of [
    ['--from', `kafka://${cluster.brokers[0]}`, '--to', folder],
    ['--from', folder, '--to', cluster.restUrl, '--rename', 'behind=restored', '--finish'],
  ])
    assert.equal((await dmq('copy', '--topic', 'behind', ...args)).code, 0)
  const jobs = await drain(scene.connect().queue('restored'))
  assert.deepEqual(
    jobs.filter(job => job.key === key).map(({ value }) => value),
    [Number(key), 'sent'],
  )
})

test('a queue without a topic is backed up by its name, and restored beside itself', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const { cluster } = scene
  assert.equal((await dmq('queue', 'create', 'solo', '--no-topic', '--attempts', '7')).err, '')
  await scene.connect().queue('solo').send(1)
  for (const args of [
    ['--from', `kafka://${cluster.brokers[0]}`, '--to', folder],
    ['--from', folder, '--to', cluster.restUrl, '--rename', 'solo=again', '--finish'],
  ]) {
    const { code, out, err } = await dmq('copy', '--topic', 'solo', ...args)
    assert.equal(code, 0, out + err)
  }
  for (const name of ['again', 'solo']) {
    assert.deepEqual(await valuesOf(scene.connect().queue(name)), [1])
    const { settings } = JSON.parse((await dmq('queue', 'describe', name, '--json')).out)
    assert.partialDeepStrictEqual(settings, { topic: false, attempts: 7 })
  }
})

test('a queue that is made again beside its kept log does not read the same events again', async () => {
  const before = await create('remade')
  await write('remade', 1, 2)
  await until('they are jobs', async () => (await before.counts()).available === 2)
  await dmq('queue', 'delete', 'remade', '--keep-topics', '--yes')
  await write('remade', 3)
  assert.deepEqual(await valuesOf(await create('remade')), [1, 2, 3])
})
