import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cancelDelayed } from '../../../src/storage-node/delivery/operators/schedule-side.ts'
import { clearAll } from '../../../src/storage-node/delivery/schedule/cancel-all.ts'

test('a purge of a schedule goes on through steps that have time only to free ids', async () => {
  let now = 0
  const ids = new Map(Array.from({ length: 5_000 }, (_, offset) => [offset, { offset }]))
  const none = { all: () => [].values() }
  const schedule = {
    isWritable: true,
    held: { end: ids.size },
    pending: { all: [], hasJob: () => false },
    jobs: none,
    timedIds: { all: () => ids.values() },
    idsUntilDone: none,
    async recordsOf(entries: { offset: number }[]) {
      now += 60_000
      return new Map(entries.map(({ offset }) => [offset, { key: offset }]))
    },
    isCurrent: () => true,
    appendAll: (records: { key: number }[]) => records.map(({ key }) => ids.delete(key)),
    committed: async () => true,
    prove: async () => true,
  }
  // Stand-ins with only what the two functions use, so that each read can take a minute.
  const askSchedule = async (_message: unknown, _request: unknown, stepOf: any) =>
    stepOf(await clearAll(schedule as any, { monotonic: () => now } as any))
  const step = () =>
    cancelDelayed({ peerClient: { askSchedule } } as any, { id: '1', name: 's' } as any, true)

  assert.deepEqual(
    [await step(), await step(), await step()],
    [
      { count: 0, freedIds: 4_000, isDone: false },
      { count: 0, freedIds: 1_000, isDone: false },
      { count: 0, isDone: true },
    ],
  )
})
