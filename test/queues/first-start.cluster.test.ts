import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ROUTE_CONNECTIONS_MAX } from '../../src/shared/io/http-client.ts'
import { type Answer, ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'

/** Its configs, its topic, its schedule and its dead-letter queue. */
const COMMANDS_OF_A_QUEUE = 4

function atBroker(
  { storage }: InnerCluster,
  n: number,
  method: string,
  path: string,
  body: object,
): Promise<Answer> {
  return ask(method, `${storage[n % storage.length]!.url}/api/v1/storage${path}`, body)
}

/** Resolves with the entries and the writes that the work has added to the Raft log. */
async function logGrowth(
  cluster: InnerCluster,
  work: () => Promise<void>,
): Promise<{ entries: number; writes: number }> {
  const read = async (): Promise<number[]> => {
    const text = await (await fetch(`${cluster.url}/metrics`)).text()
    const names = ['dmq_raft_commit_index', 'dmq_raft_log_write_latency_seconds_count']
    return names.map(name => Number(new RegExp(`^${name} (\\d+)`, 'm').exec(text)![1]))
  }
  const before = await read()
  await work()
  const [entries, writes] = (await read()).map((count, i) => count - before[i]!)
  return { entries: entries!, writes: writes! }
}

test('first start: more creations than a broker has connections all succeed on a new cluster, and share their commits', async () => {
  await using cluster = await InnerCluster.start(1)
  const count = ROUTE_CONNECTIONS_MAX + 8
  const { writes } = await logGrowth(cluster, async () => {
    const creating = Array.from({ length: count }, (_, n) =>
      atBroker(cluster, 0, 'POST', '/queues', { name: `q${n}` }),
    )
    const statuses = (await Promise.all(creating)).map(({ status }) => status)
    assert.deepEqual(statuses, Array(count).fill(201))
  })
  assert.ok(writes < 2 * count, `${count} queues took ${writes} writes of the Raft log`)
})

test('first start: replicas declare one queue and its limits at all brokers, and it is created once', async () => {
  await using cluster = await InnerCluster.start(3)
  const replicas = [0, 1, 2, 3, 4, 5]
  await atBroker(cluster, 0, 'POST', '/queues', { name: 'first' })

  const { entries } = await logGrowth(cluster, async () => {
    const body = { name: 'mails', maxRunning: 5, rate: '10/s' }
    const answers = await Promise.all(replicas.map(n => atBroker(cluster, n, 'POST', '/queues', body)))
    assert.deepEqual(answers.map(({ status }) => status).sort(), [200, 200, 200, 200, 200, 201])
    assert.deepEqual(
      answers.flatMap(({ body }) => body.createdTopics),
      ['dlq.mails', 'mails', 'mails.scheduled'],
    )
  })
  assert.equal(entries, COMMANDS_OF_A_QUEUE)

  const declaring = replicas.map(async n => [
    (await atBroker(cluster, n, 'POST', '/queues', { name: 'bills' })).status < 300,
    (await atBroker(cluster, n, 'POST', '/queues/bills/limits', { maxRunning: 7 })).status < 300,
  ])
  assert.deepEqual((await Promise.all(declaring)).flat(), Array(2 * replicas.length).fill(true))
  assert.equal((await cluster.read('/queues/bills')).body.settings.maxRunning, 7)
})

test('first start: creations of one queue that differ each take effect, and a wrong one fails alone', async () => {
  await using cluster = await InnerCluster.start(1)
  const settings = [{ replicationFactor: 2 }, { attempts: 3 }, { topic: 'a b' }, { maxRunning: 4 }, {}]
  const answers = await Promise.all(
    settings.map(one => cluster.write('POST', '/queues', { name: 'mails', ...one })),
  )
  assert.deepEqual(
    answers.map(({ status }) => status < 300),
    [false, true, false, true, true],
  )
  const { attempts, maxRunning } = (await cluster.read('/queues/mails')).body.settings
  assert.deepEqual([attempts, maxRunning], [3, 4])
})
