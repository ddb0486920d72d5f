import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PHASES_OF } from 'dmq-wire/rest/job-phases'
import { verdictOn } from '../../../../../src/storage-node/jobs/bulk/rules.ts'

const SHOWN = {
  offset: 50,
  sequence: 10,
  shown: { at: 1_000, events: { topicId: 't', ends: [20], unread: 5 } },
}
const failedAt = (...times: number[]) => ({ failures: times.map(at => ({ at, reason: 'down' })) })
const dead = (finishedAt: number) => ({ list: 'failed', finishedAt, ...failedAt(finishedAt) })

const CASES = [
  ['a job that was dead', dead(900), 'dead', ['dead'], {}, 'taken'],
  ['one that has died since', dead(1_001), 'dead', ['dead'], {}, 'left'],
  ['one that was sent since', { serial: 11 }, 'available', ['available'], {}, 'left'],
  ['one that has begun since', { list: 'active', startedAt: 1_001 }, 'running', ['running'], {}, 'left'],
  [
    'the same, where all unfinished ones are meant',
    { list: 'active', startedAt: 1_001 },
    'running',
    PHASES_OF.unfinished,
    {},
    'taken',
  ],
  [
    'one with a newer reason, under a filter on reasons',
    failedAt(1_001),
    'retrying',
    PHASES_OF.unfinished,
    { reason: 'down' },
    'left',
  ],
  [
    'an event that was counted as unread',
    { serial: 11, origin: '@0-19' },
    'available',
    ['available'],
    {},
    'taken',
  ],
  [
    'an event of a later replay',
    { serial: 11, origin: '@0-19', runId: `0-19@${(1_001).toString(36)}` },
    'available',
    ['available'],
    {},
    'left',
  ],
  ['one that has become due since', { availableAt: 1_001 }, 'available', ['available'], {}, 'left'],
  [
    'one that was cancelled before it was due',
    { ...dead(900), availableAt: 5_000 },
    'dead',
    ['dead'],
    {},
    'taken',
  ],
  [
    'a dead one that was retried since',
    { ...failedAt(900), attempts: 0, availableAt: 1_001 },
    'available',
    PHASES_OF.unfinished,
    {},
    'left',
  ],
  [
    'a dead one that was retried since, and has failed again',
    { ...failedAt(900, 1_002), list: 'delayed', attempts: 1 },
    'retrying',
    PHASES_OF.unfinished,
    {},
    'left',
  ],
  [
    'one that was retried before, and has failed twice again',
    { ...failedAt(800, 900, 1_002), list: 'delayed', attempts: 2 },
    'retrying',
    PHASES_OF.unfinished,
    {},
    'taken',
  ],
  ['an event that has come since', { serial: 11, origin: '@0-20' }, 'available', ['available'], {}, 'left'],
] as const

for (const [what, facts, phase, phases, filter, verdict] of CASES)
  test(`a removal of what was shown: ${what} is ${verdict}`, () => {
    const status: any = { list: 'ready', serial: 5, turn: 5, attempts: 1, ...facts }
    assert.equal(verdictOn(status, phase, { action: 'remove', phases: [...phases], filter }, SHOWN), verdict)
  })

test('a retry of scheduled jobs takes one that sleeps, and leaves one that waits for a signal', () => {
  const verdicts = [{ name: 'nap' }, { name: 'ok', signal: 'ok' }].map(wait => {
    const status: any = { list: 'delayed', serial: 5, turn: 5, attempts: 0, wait }
    return verdictOn(status, 'scheduled', { action: 'retry', phases: ['scheduled'] }, SHOWN)
  })
  assert.deepEqual(verdicts, ['taken', 'left'])
})
