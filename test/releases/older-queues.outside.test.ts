// Release 0.8 leaves delayed jobs in queues of several kinds, and its `dmq copy` meets a cluster that has migrated them.

import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import * as present from '../../packages/dmq-queue/src/index.ts'
import { dmq, runCommand } from '../harness/cli.ts'
import type { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { kafkaPort, prepareKafkaCluster } from '../harness/kafka-cluster.ts'
import { installed } from '../harness/old-release.ts'

const { program, skip } = installed('20f4d7e')
const PATIENCE_MS = 150_000

describe('the queues of 0.8, after their migration', { skip }, () => {
  let cluster: Cluster
  let connection: present.Connection
  const delayedIn = async (topic: string): Promise<number> =>
    (await ask('GET', `${cluster.storage[0]!.url}/api/v1/storage/schedules/${topic}.scheduled`)).body.count

  before(async () => {
    cluster = await (await prepareKafkaCluster()).startAll(program)
    const released: typeof present = await import(
      join(dirname(program), '..', 'src/clients/queue-library/index.ts')
    )
    const options = { urls: cluster.storage[0]!.url, timeoutMs: PATIENCE_MS }
    const older = released.connect(options)
    for (const name of ['switched', 'first']) {
      const queue = await older.createQueue(name)
      for (const id of ['a', 'b']) await queue.send(id, { id, delay: '100h' })
    }
    const direct = { direct: true } as object
    await older.createQueue('switched', direct)
    await older.createQueue('direct', direct)
    await older.createQueue('further', { topic: 'first' })
    await older.close()

    for (const node of cluster.all) await node.end('SIGKILL')
    await cluster.startAll()
    await dmq([cluster.metadata[0]!.url], 'features', 'upgrade', '--yes')
    connection = present.connect(options)
  })
  after(async () => {
    await connection?.close()
    await cluster?.[Symbol.asyncDispose]()
  })

  test('a direct queue purges the jobs that it has delayed before it was one, and does not call them unknown', async () => {
    const queue = connection.queue('switched')
    await assert.rejects(queue.remove('a'), /delayed record of the topic switched.*--cancel a$/)
    assert.deepEqual([await queue.purge(), await delayedIn('switched')], [2, 0])
  })

  test('a further queue leaves the delayed jobs of its topic to the others, and says so', async () => {
    const queue = connection.queue('further')
    await assert.rejects(queue.remove('a'), /delayed record of the topic first.*--cancel a$/)
    assert.deepEqual([await queue.purge(), await delayedIn('first')], [0, 2])
  })

  test('dmq copy of 0.8 fails, since it would save a queue without its subscription', async () => {
    const line = ['copy', '--from', `kafka://127.0.0.1:${await kafkaPort(cluster)}`, '--topic', 'direct']
    const old = await runCommand([...line, '--to', join(cluster.home, 'old'), '--timeout', '10s'], {
      program,
    })
    assert.equal(old.code, 1, old.out + old.err)
    assert.match(old.err, /group direct: the source says UNSUPPORTED_VERSION/)
    const own = await runCommand([...line, '--to', join(cluster.home, 'own'), '--timeout', '2m'])
    assert.equal(own.code, 0, own.err)
  })
})
