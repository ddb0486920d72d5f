// Restores and cut-overs that have only a part of a queue, or meet one that is at work.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, test } from 'node:test'
import type { Queue } from '../../packages/dmq-queue/src/index.ts'
import { runCommand } from '../harness/cli.ts'
import { copy, refusedCopy } from '../harness/copying.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, PATIENTLY, QUIETLY, Scene } from '../queue-client/scene.ts'

const home = mkdtempSync(join(tmpdir(), 'dmq-queue-restores-'))
let [source, target]: Scene[] = []
before(async () => {
  ;[source, target] = [await Scene.start(), await Scene.start()]
})
afterEach(() => Promise.all([source!.clear(), target!.clear()]))
after(async () => {
  await Promise.all([source, target].map(scene => scene?.[Symbol.asyncDispose]()))
  rmSync(home, { recursive: true })
})

const from = () => `--from kafka://${source!.cluster.brokers[0]}`
const backUp = (name: string) => copy(`${from()} --to ${join(home, name)} --topic ${name}`)
const restoreLine = (name: string, scene = target!) =>
  `--from ${join(home, name)} --to ${scene.cluster.restUrl} --finish`
const dmq = (scene: Scene, ...args: string[]) =>
  runCommand(args, { env: { DMQ_BOOTSTRAP: scene.cluster.restUrl } })

async function drain(scene: Scene, queue: Queue<any>): Promise<unknown[]> {
  const values: unknown[] = []
  await using _ = queue.work(({ value }) => void values.push(value), QUIETLY)
  await scene.cluster.drained(queue.name, PATIENTLY)
  return values
}

/** Its event is completed, and its job waits. */
async function usedQueue(name: string): Promise<Queue<any>> {
  const queue = await source!.connect().createQueue<any>(name)
  await queue.publish('done')
  await drain(source!, queue)
  await queue.send('waits')
  return queue
}

test('a queue whose log is restored without its group runs no completed event again', async () => {
  await usedQueue('bare')
  await backUp('bare')
  await copy(`${restoreLine('bare')} --without-groups`)
  assert.deepEqual(await drain(target!, await target!.connect().createQueue('bare')), ['waits'])
})

test('a live queue keeps its pause and its filter when its topic is restored beside it', async () => {
  await usedQueue('shared')
  await source!.connect().createQueue('invoices', { topic: 'shared', where: 'old exists' })
  await backUp('shared')
  const live = await source!.connect().createQueue('invoices', { where: 'new exists' })
  await live.pause()
  await copy(`${restoreLine('shared', source)} --rename shared=then`)
  assert.match((await dmq(source!, 'queue', 'describe', 'invoices')).out, /paused.*new exists/s)
})

test('a deleted queue without a topic is restored by its name', async () => {
  const queue = await source!.connect().createQueue('solo', { topic: false })
  await queue.send('waits')
  await backUp('solo')
  await dmq(source!, 'queue', 'delete', 'solo', '--yes')
  await copy(`${from()} --to ${join(home, 'solo')}`)
  await copy(`${restoreLine('solo')} --topic solo`)
  assert.deepEqual(await drain(target!, target!.connect().queue('solo')), ['waits'])
})

test('a backup of a standby restores its queues where they were, also one without a topic', async () => {
  await usedQueue('chained')
  await (await source!.connect().createQueue('chained-solo', { topic: false })).send('alone')
  await copy(`${from()} --to ${target!.cluster.restUrl} --topic chained*`)
  await copy(`--from kafka://${target!.cluster.brokers[0]} --to ${join(home, 'chained')} --topic chained*`)
  await copy(`${restoreLine('chained', source)} --rename chained=back --rename chained-solo=back-solo`)
  assert.deepEqual(await drain(source!, source!.connect().queue('back')), ['waits'])
  assert.deepEqual(await drain(source!, source!.connect().queue('back-solo')), ['alone'])
  assert.match((await dmq(source!, 'queue', 'list')).out, /back-solo/)
})

test('a restored queue is in later backups although its topic was made again', async () => {
  await usedQueue('remade')
  await copy(`${from()} --to ${target!.cluster.restUrl} --topic remade --finish`)
  await dmq(target!, 'topic', 'delete', 'remade', '--yes')
  await target!.cluster.createTopic('remade')
  await copy(`--from kafka://${target!.cluster.brokers[0]} --to ${join(home, 'remade')} --topic remade`)
  await copy(`${restoreLine('remade', source)} --rename remade=remade-back`)
  assert.deepEqual(await drain(source!, source!.connect().queue('remade-back')), ['waits'])
})

test('a live queue with the name of a copied one keeps its settings, whatever its parts are renamed to', async () => {
  await source!.connect().createQueue('mail', { topic: 'there', where: 'other exists' })
  await target!.connect().createQueue('mail', { topic: 'here', where: 'own exists' })
  const renames = '--rename mail.scheduled=jobs --rename dlq.mail=dlq.jobs'
  await copy(`${from()} --to ${target!.cluster.restUrl} --topic there ${renames}`)
  assert.match((await dmq(target!, 'queue', 'describe', 'mail')).out, /own exists/)
})

test('a backup of a backup with --until knows of no later deletion', async () => {
  await usedQueue('gone')
  await backUp('gone')
  const time = new Date((await source!.cluster.records('gone.scheduled')).at(-1)!.timestamp).toISOString()
  await source!.cluster.advance(1_000)
  await dmq(source!, 'queue', 'delete', 'gone', '--yes')
  await source!.cluster.createTopic('going')
  await copy(`${from()} --to ${join(home, 'gone')} --topic go*`)
  await copy(`--from ${join(home, 'gone')} --to ${join(home, 'earlier')} --until ${time}`)
  await copy(restoreLine('earlier'))
  assert.deepEqual(await drain(target!, target!.connect().queue('gone')), ['waits'])
})

test('a backup fails if it takes a queue without its log', async () => {
  await usedQueue('logless')
  await dmq(source!, 'topic', 'delete', 'logless.scheduled', '--yes')
  const line = `${from()} --to ${join(home, 'logless')} --topic logless`
  assert.match(await refusedCopy(line), /logless.scheduled: it has the jobs of a queue/)
})

test('a standby follows a queue that is made again beside its kept topics', async () => {
  await usedQueue('again')
  const line = `${from()} --to ${target!.cluster.restUrl} --topic again`
  await copy(line)
  await dmq(source!, 'queue', 'delete', 'again', '--keep-topics', '--yes')
  await source!.connect().createQueue('again')
  await copy(`${line} --finish`)
  assert.deepEqual(await drain(target!, target!.connect().queue('again')), ['waits'])
})

test('--finish opens no queue while a worker runs a job at the source', async () => {
  const queue = await source!.connect().createQueue('busy', { lockMs: HOUR_MS })
  const [begun, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const worker = queue.work(() => {
    begun.resolve()
    return ended.promise
  })
  await queue.send(1)
  await begun.promise
  const line = `${from()} --to ${target!.cluster.restUrl} --topic busy --finish`
  assert.match(await refusedCopy(line).finally(ended.resolve), /the queue busy has workers at the source/)
  await worker.stop()
  await copy(line)
  assert.deepEqual(await drain(target!, target!.connect().queue('busy')), [])
})

test('--until refuses a time whose records were compacted before a backup, and names two that it has', async () => {
  const queue = await usedQueue('nightly')
  await backUp('nightly')
  await queue.send('in between')
  await source!.cluster.advance(1_000)
  const between = new Date(
    (await source!.cluster.records('nightly.scheduled')).at(-1)!.timestamp,
  ).toISOString()
  await drain(source!, queue)
  await until('the log is compacted', async () => {
    await source!.cluster.advance(2 * HOUR_MS)
    await queue.send('later')
    await drain(source!, queue)
    const all = await source!.cluster.records('nightly.scheduled')
    return all.length <= all.at(-1)!.offset
  })
  await queue.send('last')
  await backUp('nightly')

  const refusal = await refusedCopy(`${restoreLine('nightly')} --until ${between}`)
  const [, earlier, later] = /had compacted.*Give (\S+Z) or (\S+Z)\./.exec(refusal) ?? assert.fail(refusal)
  for (const [name, time, jobs] of [
    ['before', earlier, ['waits']],
    ['after', later, ['last']],
  ] as const) {
    await copy(`${restoreLine('nightly')} --until ${time} --topic nightly --rename nightly=${name}`)
    assert.deepEqual(await drain(target!, target!.connect().queue(name)), jobs)
  }
  assert.match(
    await refusedCopy(`${from()} --to ${join(home, 'direct')} --topic nightly --until ${between}`),
    /the source has compacted it/,
  )
})
