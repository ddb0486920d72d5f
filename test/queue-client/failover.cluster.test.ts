import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { answers } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'
import { served } from '../queues/queue-scene.ts'
import { metricAt } from './raw-stream.ts'
import { failureOf, PATIENTLY, QUIETLY, Scene } from './scene.ts'

test('failover: while each broker is killed in turn, every job is stored once and runs once', async () => {
  await using scene = await Scene.start({ brokers: 3 })
  const { cluster } = scene
  const queue = scene.connect().queue<number>(await scene.newQueue({ partitions: 3 }))
  const seen: number[] = []
  const work = () => queue.work(({ value }) => seen.push(value), { concurrency: 8, ...QUIETLY })
  const worker = work()
  let [sent, isSending] = [0, true]
  const sending = (async () => {
    while (isSending) await queue.send(sent++)
  })()
  const goOn = (more = seen.length + 10) => until('more jobs run', async () => seen.length >= more)

  try {
    for (const id of [1, 2, 3]) {
      await goOn()
      await cluster.broker(id).kill()
      await goOn()
      await cluster.broker(id).start()
      await cluster.settled(PATIENTLY)
    }
  } finally {
    isSending = false
    await sending
  }
  // If a failover takes very long, jobs whose answer was lost wait for the end of their locks, or of their worker.
  await worker.stop()
  work()
  await cluster.drained(queue.name, PATIENTLY)
  assert.deepEqual(
    seen.toSorted((a, b) => a - b),
    Array.from({ length: sent }, (_, i) => i),
  )
})

test('failover: a queue that is empty says so without a controller, unless the node is cut off from the other brokers too', async () => {
  await using cluster = await Cluster.start({ metadata: 1, storage: 2 })
  const { url } = cluster.storage[0]!
  await using connection = connect({ urls: url, timeoutMs: PATIENTLY.withinMs })
  await connection.createQueue('mails', { replicationFactor: 2 })
  const receiving = `${url}/api/v1/storage/queues/mails/receive`
  const receive = () => served(() => ask('POST', receiving, {}))
  await receive()
  const errors: string[] = []
  const worker = connection.queue('mails').work(() => {}, { onError: error => errors.push(`${error}`) })
  const streams = () => metricAt(url, 'dmq_http_call_streams')
  await until('the worker has a stream', async () => (await streams()) === 1)
  await cluster.metadata[0]!.end('SIGKILL')
  await until('it is not ready', async () => (await ask('GET', `${url}/health/ready`)).status === 503)
  assert.deepEqual((await receive()).records, [])

  await cluster.storage[1]!.end('SIGKILL')
  const isCutOff = (text: string): boolean => /is cut off from the cluster/.test(text)
  // The leader first waits for a commit, and the worker may leave it as silent by then.
  await until('a receive is refused', async () =>
    isCutOff(JSON.stringify((await ask('POST', receiving, {})).body)),
  )
  await until('the worker has left', async () => errors.length > 0)
  assert.equal(worker.status().isConnected, false)
  await until('its stream is closed', async () => (await streams()) === 0)
})

test('failover: a node that does not know the cluster yet says so, and not that the queue is missing', async () => {
  await using cluster = await Cluster.prepare({ metadata: 1, storage: 1 })
  const node = cluster.storage[0]!
  node.start()
  await answers(node, '/health/live')
  await using connection = connect({ urls: node.url, timeoutMs: 2_000 })
  const queue = connection.queue('mails')
  const calls = [() => queue.send(1), () => queue.publish(1), () => queue.counts(), () => queue.job('a')]
  const codes = calls.map(call =>
    until('the node answers', async () => {
      const { code } = await failureOf(call())
      return code !== 'UNREACHABLE' && code
    }),
  )
  assert.deepEqual(await Promise.all(codes), Array(calls.length).fill('COORDINATOR_NOT_AVAILABLE'))
})

test('login: a user sends and works by its rights, and a wrong password is told', async () => {
  const mailer = { send: ['mails'], work: ['mails'] }
  await using scene = await Scene.start({
    queues: { mails: {} },
    security: { users: { mailer, guest: {} } },
  })
  const { cluster } = scene
  const queue = scene.connect(cluster.login('mailer')).queue('mails')
  await queue.sendMany([{ value: 1 }, { value: 2, delayMs: 0 }])
  queue.work(() => {})
  await cluster.drained('mails', PATIENTLY)

  for (const [login, message] of [
    [cluster.login('guest'), /guest.*WRITE/],
    [{ user: 'guest', password: 'wrong' }, /connect takes user and password/],
    [{ token: () => assert.fail('the vault is shut') }, /function for token has failed: the vault is shut/],
  ] as const) {
    const error = await failureOf(scene.connect(login).queue('mails').send(2))
    assert.match(error.message, message)
    assert.equal(error.mayBeStored, false)
  }
})
