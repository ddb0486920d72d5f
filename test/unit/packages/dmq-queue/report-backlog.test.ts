import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ReportBacklog, UNDER_WAY_MAX } from '../../../../packages/dmq-queue/src/jobs/report-backlog.ts'

const numbers = (length: number, from = 0) => Array.from({ length }, (_, i) => from + i)

test('reports go out one by one up to a bound, and then only the newest of each kind', async () => {
  const backlog = new ReportBacklog(error => assert.fail(error as Error))
  const sent: Record<string, number[]> = { progress: [], log: [] }
  const promises = new Set<Promise<void>>()
  for (const n of numbers(10_000))
    for (const [kind, kept] of [
      ['progress', 1],
      ['log', 3],
    ] as const)
      promises.add(backlog.add(kind, kept, async () => sent[kind]!.push(n)))
  await backlog.sent
  const first = numbers(UNDER_WAY_MAX / 2)
  assert.deepEqual(sent, { progress: [...first, 9_999], log: [...first, ...numbers(3, 9_997)] })
  assert.deepEqual([promises.size, backlog.sent], [UNDER_WAY_MAX + 2, undefined])
})

test('a report that fails is told once, and rejects for those who await it', async () => {
  const errors: unknown[] = []
  const backlog = new ReportBacklog(error => errors.push(error))
  for (const _ of numbers(UNDER_WAY_MAX)) void backlog.add('log', 1, async () => {})
  await assert.rejects(
    backlog.add('progress', 1, () => Promise.reject(new Error('full'))),
    /full/,
  )
  await backlog.sent
  assert.equal(errors.length, 1)
})

test('those who wait for the reports so far do not wait for later ones', async () => {
  const backlog = new ReportBacklog(assert.ifError)
  await backlog.add('progress', 1, async () => {})
  void backlog.add('progress', 1, async () => {})
  const { sent } = backlog
  void backlog.add('progress', 1, () => new Promise(() => {}))
  await sent
  assert.notEqual(backlog.sent, undefined)
})
