import assert from 'node:assert/strict'
import { test } from 'node:test'
import { growthAfter, type MemorySample } from '../memory.ts'
import { readOptions } from '../options.ts'
import { Owners } from '../owners.ts'
import { electionsBetween } from '../quorum.ts'
import { RefusedWrites } from '../refused-writes.ts'
import { notExactlyOnce, notLatest } from '../transactions.ts'

/** Tests the checks that decide whether a long run passed: each must be able to fail. */
const MIB = 2 ** 20

function samples(rssMiB: (i: number) => number, heapMiB: (i: number) => number): MemorySample[] {
  return Array.from({ length: 40 }, (_, i) => {
    return { atMs: i * 1000, rssBytes: rssMiB(i) * MIB, heapUsedBytes: heapMiB(i) * MIB }
  })
}

test('memory that goes up and down has not grown, and what it does before it settles does not count', () => {
  const sawtooth = samples(
    i => (i < 10 ? i * 10 : 150 + (i % 2)),
    i => 40 + (i % 5) * 8,
  )
  assert.deepEqual(growthAfter(10_000, sawtooth), { rssBytes: 0, heapUsedBytes: 0 })
})

test('a leak shows although collections hide it at times', () => {
  const growth = growthAfter(
    0,
    samples(
      i => 150 + 2 * i,
      i => 40 + 2 * i + (i % 5) * 8,
    ),
  )
  assert.deepEqual(growth, { rssBytes: 60 * MIB, heapUsedBytes: 60 * MIB })
})

test('of too few samples nothing is said', () => {
  assert.equal(
    growthAfter(
      30_000,
      samples(
        () => 1,
        () => 1,
      ),
    ),
    null,
  )
})

test('a new term, another leader and an election that nobody won are elections', () => {
  const before = [{ nodeId: 1, term: 2, leaderId: 1, elections: 1, preVotes: 1 }]
  assert.deepEqual(electionsBetween(before, [{ ...before[0]!, preVotes: 2 }]), [])
  for (const change of [{ term: 3 }, { leaderId: 2 }, { elections: 2 }])
    assert.equal(electionsBetween(before, [{ ...before[0]!, ...change }]).length, 1, JSON.stringify(change))
})

function verdictOn(status: number, code: string, message = 'why', tookMs = 1): string[] {
  const writes = new RefusedWrites(7)
  writes.answered(writes.next(0), { status, code, message, sentAt: performance.now(), tookMs })
  return writes.violations
}

test('a minority may refuse clearly, or not know; it may not accept, be late, or fail to say why', () => {
  assert.deepEqual(verdictOn(503, 'NO_CONTROLLER'), [])
  assert.deepEqual(verdictOn(504, 'COMMIT_TIMEOUT'), [])
  assert.match(verdictOn(201, '')[0]!, /was answered 201/)
  assert.match(verdictOn(503, 'NO_CONTROLLER', '')[0]!, /was answered 503/)
  assert.match(verdictOn(503, 'INTERNAL')[0]!, /was answered 503/)
  assert.match(verdictOn(0, 'no answer')[0]!, /was answered 0/)
  assert.match(verdictOn(503, 'NO_CONTROLLER', 'why', 61_000)[0]!, /after 61000 ms/)
})

test('who has said that there is no controller takes nothing into its log any more', () => {
  const writes = new RefusedWrites(7)
  const early = writes.next(0)
  const sentAt = performance.now()
  writes.answered(writes.next(0), { status: 503, code: 'NO_CONTROLLER', message: 'why', sentAt, tookMs: 1 })
  const unknown = { status: 504, code: 'COMMIT_TIMEOUT', message: 'why', tookMs: 1 }
  writes.answered(early, { ...unknown, sentAt: sentAt - 1 })
  assert.deepEqual(writes.violations, [])
  writes.answered(writes.next(0), { ...unknown, sentAt: performance.now() + 1 })
  assert.match(writes.violations[0]!, /came when no controller was known/)
})

test('copies in any order are exact; one that is missing, double or of nothing is not', () => {
  assert.deepEqual(notExactlyOnce([0, 1, 2], [2, 0, 1]), [])
  assert.match(notExactlyOnce([0, 1, 2], [2, 0]).join(), /^1 records are not copied, as 1$/)
  for (const copied of [
    [0, 1, 1],
    [0, 1, 7],
  ])
    assert.match(notExactlyOnce([0, 1], copied).join(), /^1 copies are too many, as of [17]$/)
})

test('the mode is the first word, faults if there is none; each takes its own options', () => {
  const read = (...args: string[]) => {
    const options = readOptions(args)
    assert('name' in options, JSON.stringify(options))
    return options
  }
  assert.deepEqual(read('--seed', '3').values, { minutes: 10, seed: 3, nodes: 3, clients: 8 })
  assert.deepEqual([read().name, read('load').name, read('rejoin', '--json').json], ['faults', 'load', true])
  assert(read('minority', '--kill').flags.has('kill'))
  for (const args of [['loud'], ['load', '--seed', '1'], ['rejoin', '--entries', '0'], ['--minutes', 'x']])
    assert('wrong' in readOptions(args), args.join(' '))
  assert('help' in readOptions(['load', '--help']))
})

test('a partition has one owner in each generation, also after a restart of a static member', () => {
  const owners = new Owners()
  const see = (generation: number, memberId: string, partitions: number[], state = 'Stable') => {
    const instanceId = memberId.startsWith('static') ? 'static' : null
    const assignment = [{ topic: 't', partitions }]
    const member = { memberId, instanceId, clientId: '', host: '', isAwaited: false, assignment }
    owners.see({ state, generation, members: [member] })
  }
  see(1, 'a', [0, 1])
  see(2, 'a', [0, 1], 'CompletingRebalance')
  see(2, 'b', [0])
  see(2, 'static-1', [1])
  see(2, 'static-2', [1])
  assert.deepEqual(owners.violations, [])
  see(2, 'a', [1])
  assert.deepEqual(owners.violations, ['t-1 in generation 2 belongs to static and to a'])
})

test('a compacted topic must end with the newest number of each key, and show no aborted record', () => {
  assert.deepEqual(notLatest([1, 2, 31], [2, 31]), [])
  assert.deepEqual(notLatest([1, 2, 31], [1, 2]), ['latest has 1 for key 1, and 31 is the newest'])
  assert.deepEqual(notLatest([1], [-1, 1]), ['latest shows an aborted record'])
})
