import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { type Counts, Coverage } from '../coverage.ts'
import { ALL_EXCUSES, listenToExcuses } from '../excuses.ts'
import { DeliveryInvariants } from '../invariants/deliveries.ts'
import { StatusInvariants } from '../invariants/statuses.ts'
import { Run } from '../run.ts'
import { Totals } from '../runner/totals.ts'

const simulator = join(import.meta.dirname, '..')

/** Returns a judge that has seen these jobs added. */
function judgeOf(...ids: string[]): StatusInvariants {
  const judge = new StatusInvariants(() => 0)
  for (const id of ids) {
    judge.sending(id, { priority: 0, delayMs: 0, attemptsMax: 1 })
    judge.added(id)
  }
  return judge
}

function totalsOf(countsBySeed: readonly Counts[]): Totals {
  const totals = new Totals({ brokers: null, joins: false, forced: [], allowed: [] })
  for (const [seed, counts] of countsBySeed.entries())
    totals.add({ seed, failure: null, steps: 1, virtualMs: 1, wallMs: 1, counts, digest: '' })
  return totals
}

test('excuses: each one in the list is used somewhere in the simulator', () => {
  const code = globSync('**/*.ts', { cwd: simulator, exclude: ['tests'] })
    .filter(file => file !== 'excuses.ts')
    .map(file => readFileSync(join(simulator, file), 'utf8'))
    .join()
  const firstArguments = code.match(/\bexcused\(\s*[^,)]+/g)!.join()
  assert.deepEqual(
    ALL_EXCUSES.filter(name => !firstArguments.includes(`'${name}'`)),
    [],
  )
})

test('excuses: a run counts one only where a rule would have failed, once for each thing, and outside its digest', () => {
  const lines: string[] = []
  const { coverage, trace } = new Run({ seed: 1, nodes: 1, write: line => void lines.push(line) })
  const { digest } = trace
  const judge = judgeOf('kept', 'gone')
  assert.throws(() => judge.read('gone', null, 1), /Q15/)
  judge.purging()
  judge.read('kept', { state: 'waiting' } as never, 1)
  assert.deepEqual(coverage.counts, {})

  for (const askedAt of [1, 2]) judge.read('gone', null, askedAt)
  assert.deepEqual(coverage.counts, { 'purge-takes-status': 1 })
  assert.match(lines.join('\n'), /^.* excuses +purge-takes-status gone$/)
  assert.equal(trace.digest, digest)
})

test('excuses: the next run counts the same thing again', () => {
  for (const coverage of [new Coverage(), new Coverage()]) {
    listenToExcuses(excuse => coverage.add(excuse))
    const judge = judgeOf('gone')
    judge.removing('gone')
    judge.read('gone', null, 1)
    assert.deepEqual(coverage.counts, { 'removal-in-doubt': 1 })
  }
})

test('excuses: a batch prints the uses, the seeds and the first seed of each, and names those not used', () => {
  const table = totalsOf([
    {},
    { 'retry-in-doubt': 2 },
    { 'retry-in-doubt': 3, 'slow-bucket': 9 },
  ]).excuseTable()
  assert.match(table, /^retry-in-doubt +5 +2 +1\nslow-bucket +9 +1 +2\nexcuses not used: .*learner-leads/m)
})

test('excuses: one that is never used is no missing event', () => {
  const { missing } = totalsOf(Array(200).fill({}))
  assert.ok(missing.includes('elections'))
  assert.deepEqual(
    ALL_EXCUSES.filter(name => missing.includes(name)),
    [],
  )
})

test('accept-in-doubt: does not excuse an acceptance that was told that its receipt is lost', () => {
  const committed = [{ record: { epoch: 0, key: '', value: 'job' } }]
  const judge = new DeliveryInvariants(
    'jobs/0',
    { deliveriesMax: 1, isOrdered: false, skewMs: 0 },
    () => committed,
  )
  const delivery = { offset: 0, lock: 'first' } as never
  judge.ending(delivery, true)
  assert.deepEqual(
    judge.unfinished(() => false),
    [],
  )
  judge.refused(delivery)
  assert.deepEqual(
    judge.unfinished(() => false),
    [0],
  )
})

test('purge-takes-status: does not excuse a job that was completed before the purge', () => {
  const judge = judgeOf('done')
  judge.completed('done', 'result')
  judge.purging()
  assert.throws(() => judge.read('done', null, 1), /Q15/)
})

test('gone-without-event: excuses a job that a purge may have met, and no other', () => {
  const judge = judgeOf('gone')
  assert.throws(() => judge.checkEnd('gone', null), /Q17/)
  judge.purging()
  judge.checkEnd('gone', null)
})
