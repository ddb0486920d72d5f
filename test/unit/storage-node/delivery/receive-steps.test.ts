import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nextStep } from '../../../../src/storage-node/delivery/workers/receive-steps.ts'

const IDLE = {
  isServed: true,
  awaitsLeaders: false,
  isPollStale: false,
  wasWoken: false,
  mayWait: true,
  mayRetry: true,
}

for (const [name, round, step] of [
  ['waits for jobs in an empty queue', {}, 'waitForJobs'],
  ['does not sleep through a wake that came during its poll', { wasWoken: true }, 'retryNow'],
  [
    'polls again if another worker was faster, even without waitMs',
    { isPollStale: true, mayWait: false },
    'retryNow',
  ],
  [
    'stops losing races when all its time is over',
    { isPollStale: true, mayWait: false, mayRetry: false },
    'timedOut',
  ],
  [
    'waits for a missing leader, even without waitMs',
    { awaitsLeaders: true, isServed: false, mayWait: false },
    'waitForLeaders',
  ],
  ['fails if no partition is served in the end', { isServed: false, mayRetry: false }, 'notServed'],
  ['returns nothing after waitMs, though it was woken', { mayWait: false, wasWoken: true }, 'timedOut'],
] as const)
  test(`receive: ${name}`, () => assert.equal(nextStep({ ...IDLE, ...round }), step))
