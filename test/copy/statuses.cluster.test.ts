import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { connect, type Queue, Reject, Retry } from '../../packages/dmq-queue/src/index.ts'
import { DirectoryStore } from '../../src/clients/copy/folder/directory-store.ts'
import { FolderTarget } from '../../src/clients/copy/folder/folder-target.ts'
import { nodeAsyncDisk } from '../../src/shared/io/node-async-disk.ts'
import { nodeClock } from '../../src/shared/io/node-clock.ts'
import { copy, sourceAt } from '../harness/copying.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, QueueScene } from '../queues/queue-scene.ts'
import { copied } from '../unit/clients/copy/scene.ts'

async function failAll(queue: Queue<unknown>, count: number): Promise<void> {
  await using _worker = queue.work(() => Promise.reject(new Reject('no address')), { onError() {} })
  await until(`${count} dead jobs`, async () => {
    const { dead, running, available } = await queue.counts()
    return dead === count && running + available === 0
  })
}

/** Resolves with the values of the next jobs, sorted. */
async function run(queue: Queue<unknown>, count: number): Promise<unknown[]> {
  const values: unknown[] = []
  await using _worker = queue.work(({ value }) => void values.push(value), { concurrency: 20 })
  await until(`${count} jobs have run`, async () => {
    const { available, running } = await queue.counts()
    return values.length >= count && available + running === 0
  })
  return values.sort()
}

describe('dmq copy of the jobs of a queue', () => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-copy-tracked-'))
  after(() => rmSync(folder, { recursive: true }))

  test('a backup of a fair queue restores its limits, and the settings, pauses, holds and rates of its keys', async () => {
    await using cluster = await InnerCluster.start()
    await using connection = connect({ urls: cluster.url, timeoutMs: 120_000 })
    const limits = { fair: true, maxJobsPerKey: 2 }
    const hooks = await connection.createQueue('hooks', { partitions: 1, ...limits })
    await hooks.setKey('paused', { isPaused: true, weight: 3 })
    await hooks.setKey('rated', { rate: '1/1d' })
    await hooks.sendMany(['paused', 'held', 'held', 'rated', 'rated'].map(key => ({ key, value: key })))
    {
      await using _worker = hooks.work(
        ({ key }) => {
          if (key === 'held') throw new Retry('429', { delayMs: HOUR_MS, holdsKey: true })
        },
        { concurrency: 1, prefetch: 0, onError() {} },
      )
      await until('each key is stopped', async () => {
        const { completed, retrying, blocked } = await hooks.counts()
        return completed === 1 && retrying === 1 && blocked === 3
      })
    }
    await hooks.send('free', { key: 'free' })

    const backup = join(folder, 'fair')
    await copy(`--from kafka://localhost:${cluster.kafkaPorts[0]} --to ${backup}`)
    await copy(`--from ${backup} --to ${cluster.url} --finish --topic hooks --rename hooks=then`)
    const then = connection.queue('then')
    assert.deepEqual(await run(then, 1), ['free'])
    const keys = await Promise.all(['paused', 'held', 'rated'].map(key => then.key(key)))
    assert.deepEqual(
      keys.map(({ limitedBy, blocked, settings }) => [limitedBy, blocked, settings]),
      [
        ['paused', 1, { weight: 3 }],
        ['hold', 1, {}],
        ['rate', 1, { rate: '1/1d' }],
      ],
    )
    assert.partialDeepStrictEqual((await new QueueScene(cluster).describe('then')).settings, limits)
    await assert.rejects(then.send('more', { key: 'held' }), { code: 'KEY_IS_FULL' })
  })

  test('--keep: the backup of a busy queue shrinks to its live jobs, and restores them', async t => {
    await using cluster = await InnerCluster.start()
    await using connection = connect({ urls: cluster.url, timeoutMs: 120_000 })
    const scans = await connection.createQueue('scans', { partitions: 1 })
    await scans.send('dead', { id: 'dead' })
    await failAll(scans, 1)
    await scans.send('later', { id: 'later', delay: '100d' })
    for (let round = 0; round < 12; round++) {
      const value = 'x'.repeat(10_000)
      await scans.sendMany(Array.from({ length: 100 }, () => ({ value, keepCompleted: { count: 0 } })))
      await run(scans, 100)
    }
    await scans.sendMany([{ value: 'waits' }, { value: 'urgent', priority: 1 }])

    // To this run all records are old, and so are their tombstones.
    const backup = join(folder, 'scans')
    const now = () => Date.now() + 72 * HOUR_MS
    const options = { now, tell() {}, keepMs: HOUR_MS, fileBytes: 100_000 }
    const target = await FolderTarget.open(new DirectoryStore(nodeAsyncDisk, backup, nodeClock), options)
    const source = sourceAt({ host: 'localhost', port: cluster.kafkaPorts[0]! })
    t.after(() => source.close())
    assert.deepEqual((await copied(source, target, { clock: nodeClock, timeoutMs: 120_000 })).faults, [])
    const files = join(backup, 'scans.scheduled-0')
    const bytes = readdirSync(files).reduce((sum, name) => sum + statSync(join(files, name)).size, 0)
    assert.ok(bytes < 1_000_000, `${bytes} bytes are left of 12 MB`)

    await copy(`--from ${backup} --verify`)
    await copy(`--from ${backup} --to ${cluster.url} --finish --topic scans --rename scans=then`)
    const then = connection.queue('then')
    const phases = await Promise.all(['dead', 'later'].map(async id => (await then.job(id))?.phase))
    assert.deepEqual(phases, ['dead', 'scheduled'])
    assert.deepEqual(await run(then, 2), ['urgent', 'waits'])
    assert.partialDeepStrictEqual((await then.counts()).tracked, {
      delayed: 1,
      waiting: 0,
      active: 0,
      failed: 1,
      completed: 2,
    })
  })

  test('--rename: the dead jobs of a queue are listed and redriven under the new name', async () => {
    await using cluster = await InnerCluster.start()
    await using connection = connect({ urls: cluster.url, timeoutMs: 120_000 })
    const scene = new QueueScene(cluster)
    const mails = await connection.createQueue('mails', { partitions: 1 })
    await mails.sendMany([{ value: 'a' }, { value: 'b' }])
    await failAll(mails, 2)
    await until('both have a dead letter', async () => (await scene.recordsOf('dlq.mails')).length === 2)

    const line = `--from kafka://localhost:${cluster.kafkaPorts[0]} --to ${cluster.url} --topic mails --rename mails=then`
    // The second run compares the last dead letter of the copy with that of the source.
    await copy(line)
    await copy(`${line} --finish`)
    const then = connection.queue('then')
    assert.deepEqual((await then.jobs({ state: 'dead' })).map(({ value }) => value).sort(), ['a', 'b'])
    assert.equal((await scene.write('POST', '/queues/then/redrive', {})).reopened, 2)
    assert.deepEqual(await run(then, 2), ['a', 'b'])
    assert.deepEqual([(await then.counts()).dead, (await mails.counts()).dead], [0, 2])
  })
})
