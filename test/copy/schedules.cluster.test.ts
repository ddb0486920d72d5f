import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { copy } from '../harness/copying.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, QueueScene } from '../queues/queue-scene.ts'

describe('a backup of delayed records', () => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-copy-schedules-'))
  after(() => rmSync(folder, { recursive: true }))

  test('a schedule that is restored beside the live one delivers to its own topic only', async () => {
    await using cluster = await InnerCluster.start()
    const queues = new QueueScene(cluster)
    const valuesIn = async (topic: string) => (await queues.recordsOf(topic)).map(({ value }) => value)
    await queues.create({ name: 'bills', partitions: 1 })
    for (const id of ['cancelled', 'kept']) await queues.schedule('bills', id, 24 * HOUR_MS)
    const backup = join(folder, 'bills')
    await copy(`--from kafka://localhost:${cluster.kafkaPorts[0]} --to ${backup}`)
    await queues.send('bills.scheduled', [{ key: 'cancelled', value: null }])

    const restore = `--from ${backup} --to ${cluster.url} --finish --topic bills.scheduled`
    await copy(`${restore} --topic bills --rename bills=then --rename bills.scheduled=then.scheduled`)
    assert.match(
      await copy(`${restore} --rename bills.scheduled=alone`),
      /it is not a schedule at the target/,
    )
    await cluster.nodes.expiryClock.advance(25 * HOUR_MS, () => {})
    for (const name of ['bills', 'then'])
      await until(
        `no record waits for ${name}`,
        async () => (await queues.write('GET', `/schedules/${name}.scheduled`)).count === 0,
      )
    assert.deepEqual(await valuesIn('bills'), ['kept'])
    assert.deepEqual((await queues.take('then', 2)).map(({ value }) => value).sort(), ['cancelled', 'kept'])
    assert.equal((await cluster.read('/topics/alone')).body.config['dmq.schedule.target'] ?? '', '')
  })

  test('a backup that has missed the tombstone of a record does not restore that record', async () => {
    await using cluster = await InnerCluster.start()
    const queues = new QueueScene(cluster)
    // The keys of the queue's own rows begin with a zero byte.
    const keysIn = async (topic: string) =>
      (await queues.recordsOf(topic)).map(({ key }) => key).filter(key => !key.startsWith('\0'))
    await queues.create({ name: 'nights', partitions: 1 })
    await queues.write('PATCH', '/topics/nights.scheduled', {
      config: { 'delete.retention.ms': 0, 'min.cleanable.dirty.ratio': 0 },
    })
    for (const id of ['cancelled', 'kept']) await queues.schedule('nights', id, 8_000 * HOUR_MS)
    const backup = join(folder, 'nights')
    const backUp = `--from kafka://localhost:${cluster.kafkaPorts[0]} --to ${backup}`
    await copy(backUp)
    await queues.send('nights.scheduled', [{ key: 'cancelled', value: null }])
    await until('the tombstone is gone', async () => {
      await cluster.nodes.expiryClock.advance(2 * HOUR_MS, () => {})
      await queues.schedule('nights', 'later', 8_000 * HOUR_MS)
      return !(await keysIn('nights.scheduled')).includes('cancelled')
    })

    await copy(backUp)
    await copy(`--from ${backup} --to ${cluster.url} --topic nights.scheduled --rename nights.scheduled=then`)
    assert.deepEqual([...new Set(await keysIn('then'))], ['kept', 'later'])
  })
})
