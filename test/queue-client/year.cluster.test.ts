import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HOUR_MS, PATIENTLY, Scene } from './scene.ts'

test('a year of a daily job runs without a sleep, once on each day of its zone', async () => {
  await using scene = await Scene.start()
  const reports = scene.connect().queue(await scene.newQueue())
  const times: string[] = []
  reports.work(({ dueAt }) => times.push(new Date(dueAt).toLocaleString('sv', { timeZone: 'Europe/Berlin' })))
  await reports.repeat('daily', {}, { cron: '30 2 * * *', zone: 'Europe/Berlin' })
  // No day is shorter than this step, so no run is missed.
  while (times.length < 371) {
    await scene.cluster.advance(22 * HOUR_MS)
    await scene.cluster.drained(reports.name, PATIENTLY)
  }
  const days = times.map(time => Date.parse(time.slice(0, 10)))
  assert.deepEqual(new Set(days.slice(1).map((day, i) => day - days[i]!)), new Set([24 * HOUR_MS]))
  assert.deepEqual(new Set(times.map(time => time.slice(11))), new Set(['02:30:00', '03:00:00']))
  assert.ok(times.filter(time => time.endsWith('03:00:00')).every(time => time.slice(5, 7) === '03'))
})
