import assert from 'node:assert/strict'
import { test } from 'node:test'
import { READY_MAX } from 'dmq-wire/rest/job-limits'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { allEvicted, EVICTING } from '../harness/tiers.ts'
import { until } from '../harness/until.ts'
import { startInFolder } from './folder-scene.ts'

const DAY_MS = 86_400_000

test('a group whose records are only in the bucket is warned before retention deletes them', async t => {
  await using cluster = await startInFolder({
    ...EVICTING,
    'retention.ms': `${10 * DAY_MS}`,
    'dmq.retention.from': 'timestamp',
  })
  const producer = (await patientClient(cluster)).producer()
  await producer.connect()
  t.after(() => producer.disconnect())
  const ages = { old: 9, middle: 5, young: 1 }
  for (const [offset, [group, days]] of Object.entries(ages).entries()) {
    await producer.send({
      topic: 'x',
      messages: [{ value: group, timestamp: `${Date.now() - days * DAY_MS}` }],
    })
    await allEvicted(cluster, 'x')
    await cluster.dmq('group', 'reset-offsets', group, '--topic', 'x', '--to', `${offset}`, '--yes')
  }

  for (const [group, days] of Object.entries(ages))
    await until(`${group} has used ${days} tenths of the retention`, async () => {
      const { retentionUsed } = (await cluster.read(`/consumer-groups/${group}`)).body
      return retentionUsed.toFixed(1) === `0.${days}`
    })
  assert.match(await cluster.dmq('explain', 'group', 'old'), /is about to lose records/)
  assert.doesNotMatch(await cluster.dmq('explain', 'group', 'middle'), /is about to lose records/)
})

test('the age of the oldest job of a queue counts the unread events that only the bucket has', async t => {
  await using cluster = await startInFolder({ ...EVICTING, 'retention.ms': `${10 * DAY_MS}` })
  await cluster.dmq('queue', 'create', 'x')
  const producer = (await patientClient(cluster)).producer()
  await producer.connect()
  t.after(() => producer.disconnect())
  // A queue without workers reads no more than these.
  await producer.send({ topic: 'x', messages: Array(READY_MAX).fill({ value: 'new' }) })
  await allEvicted(cluster, 'x')
  for (const days of [9, 1]) {
    await producer.send({
      topic: 'x',
      messages: [{ value: 'job', timestamp: `${Date.now() - days * DAY_MS}` }],
    })
    await allEvicted(cluster, 'x')
  }
  await until('the oldest job is nine days old', async () => {
    const { oldestAvailableMs, unread } = (await cluster.read('/queues/x')).body
    return unread === 2 && Math.round(oldestAvailableMs / DAY_MS) === 9
  })
})
