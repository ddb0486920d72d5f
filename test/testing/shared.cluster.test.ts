import assert from 'node:assert/strict'
import { type ChildProcessByStdio, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { after, before, test } from 'node:test'
import { promisify } from 'node:util'
import { setup, teardown } from '../../src/testing/global.ts'

const SOURCE = new URL('../../src/testing/index.ts', import.meta.url)

before(setup)
after(teardown)

function written(name: string, code: string): string {
  const file = join(tmpdir(), `dmq-shared-${process.pid}-${name}.mjs`)
  writeFileSync(file, `import { startCluster } from '${SOURCE}'\n${code}`)
  return file
}

/** Runs a test file in a process of its own. Returns its output. */
async function inFile(name: string, code: string): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [written(name, code)])
  return stdout
}

function start(name: string, code: string): ChildProcessByStdio<Writable, Readable, null> {
  return spawn(process.execPath, [written(name, code)], { stdio: ['pipe', 'pipe', 'inherit'] })
}

test('files of one run share a thread, and never meet: each has a cluster of its own', async () => {
  const code = `
    const cluster = await startCluster({ topics: { orders: 1 } })
    await cluster.produce('orders', { value: process.argv[1] })
    const [{ value, valueBytes }, ...more] = await cluster.records('orders')
    console.log(value === process.argv[1], valueBytes instanceof Uint8Array, more.length)`
  const both = await Promise.all([inFile('one', code), inFile('two', code)])
  assert.deepEqual(both, ['true true 0\n', 'true true 0\n'])
})

test('files of one run see neither the topics nor the groups of each other', async () => {
  const code = (own: string): string => `
    import { Kafka, logLevel } from '${import.meta.resolve('kafkajs')}'
    import { once } from 'node:events'
    const cluster = await startCluster({ topics: { orders: 1, '${own}': 1 } })
    const kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: 'group-${own}', maxWaitTimeInMs: 50 })
    await consumer.connect()
    await consumer.subscribe({ topics: ['orders'], fromBeginning: true })
    await consumer.run({ eachMessage: async () => {} })
    await cluster.produce('orders', { value: 'x' })
    await cluster.consumed('group-${own}')
    // Both have their topics and groups before one of them looks.
    process.stdout.write('ready\\n')
    await once(process.stdin, 'data')
    const admin = kafka.admin()
    await admin.connect()
    const { groups } = await admin.listGroups()
    const topics = (await admin.listTopics()).filter(name => !name.startsWith('__'))
    console.log([...topics, ...groups.map(({ groupId }) => groupId)].sort().join())
    await Promise.all([admin.disconnect(), consumer.disconnect()])
    process.exit()`
  const files = ['one', 'two'].map(own => start(`sees-${own}`, code(own)))
  const lines = files.map(file => createInterface(file.stdout)[Symbol.asyncIterator]())
  for (const line of lines) assert.equal((await line.next()).value, 'ready')
  for (const file of files) file.stdin.write('go on\n')
  assert.equal((await lines[0]!.next()).value, 'group-one,one,orders')
  assert.equal((await lines[1]!.next()).value, 'group-two,orders,two')
})

test('the cluster of a process that is killed ends', async () => {
  const code = `
    const cluster = await startCluster()
    console.log(cluster.brokers[0])
    setInterval(() => {}, 1_000)`
  const file = start('killed', code)
  const { value } = await createInterface(file.stdout)[Symbol.asyncIterator]().next()
  const client = connect(Number(value!.split(':')[1]), '127.0.0.1')
  await once(client, 'connect')
  const closed = once(client, 'close')
  file.kill('SIGKILL')
  await closed
})

test('a shared cluster ends with the process that has it, and an error reaches it', async () => {
  const code = `
    const cluster = await startCluster()
    await cluster.createTopic('orders')
    await cluster.createTopic('orders').catch(error => console.log(error.message))
    await cluster.stop()
    await cluster.records('orders').catch(error => console.log(error.message))
    await startCluster()`
  assert.match(await inFile('three', code), /orders exists already.*\nthe cluster is stopped\n/)
})
