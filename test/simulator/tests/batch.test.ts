import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { runAll } from '../runner/batch.ts'
import { readOptions } from '../runner/options.ts'
import { Seat } from '../runner/seat.ts'
import { Totals } from '../runner/totals.ts'

/** Starts the seeds 1 to 3 at once. The test ends each by hand. */
function startBatch(...flags: string[]) {
  const options = readOptions(['--seed', '1', '--seeds', '3', '--workers', '3', '--json', ...flags])
  assert(!('wrong' in options))
  const totals = new Totals(options)
  const workers = new Map()
  const newWorker = () => {
    const worker: EventEmitter = Object.assign(new EventEmitter(), {
      send: ({ seed }: { seed: number }) => workers.set(seed, worker),
      kill: (signal: string) => worker.emit('exit', null, signal),
      disconnect() {},
    })
    return worker as ChildProcess
  }
  const done = runAll(
    options,
    totals,
    () => false,
    () => new Seat(newWorker),
  )
  const end = async (seed: number, invariant?: string) => {
    const failure = invariant === undefined ? null : { invariant, text: invariant }
    workers.get(seed).emit('message', { seed, failure, steps: 1, virtualMs: 1, counts: {} })
    await new Promise(setImmediate)
  }
  return { end, failedSeeds: () => done.then(() => totals.failures.map(({ seed }) => seed)) }
}

test('a batch that fails waits for earlier seeds, and neither waits for later ones nor blames them', async () => {
  const { end, failedSeeds } = startBatch()
  await end(2, 'I3')
  await end(1, 'I4')
  assert.deepEqual(await failedSeeds(), [2, 1])
})

test('with --keep-going, later seeds run on', async () => {
  const { end, failedSeeds } = startBatch('--keep-going')
  await end(2, 'I3')
  await end(1)
  await end(3, 'I4')
  assert.deepEqual(await failedSeeds(), [2, 3])
})
