import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import type { Job } from 'dmq-queue'
import { stepsOf } from '../src/jobs/steps.ts'

const stepOf = (job: Partial<Job<object>>) =>
  stepsOf({ value: {}, signal: new AbortController().signal, ...job } as Job<object>)

test('a step whose result cannot be stored fails, so that no later one begins', async () => {
  const step = stepOf({ update: () => Promise.reject(new Error('the lock has ended')) })
  await assert.rejects(
    step('invoice', async () => 'i-1'),
    /the lock has ended/,
  )
})

test('a step without a result is finished too', async () => {
  const update = mock.fn(async (_value: object) => {})
  const run = mock.fn(async () => {})
  await stepOf({ update })('mail', run)
  const stored = JSON.stringify(update.mock.calls[0]!.arguments[0])
  await stepOf({ value: JSON.parse(stored) })('mail', run)
  assert.equal(run.mock.callCount(), 1)
})

test('no step begins after the attempt was aborted', async () => {
  const step = stepOf({ signal: AbortSignal.abort(new Error('too late')) })
  await assert.rejects(
    step('invoice', async () => assert.fail('it has begun')),
    /too late/,
  )
})
