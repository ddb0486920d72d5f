import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeAllAnywhere } from '../../../../src/shared/protocol/rest/client/older-change-all.ts'
import { LongPurges } from '../../../../src/storage-node/delivery/operators/long-purges.ts'

/** A queue of 300 jobs, of which a purge drops `step` in the time of one request. */
function slowQueue(step: number) {
  const queue = { left: 300, purges: 0 }
  const end = Promise.withResolvers<{ available: number }>()
  const purges = new LongPurges({
    timer(_, expire) {
      queue.left -= step
      if (queue.left === 0) end.resolve({ available: 300 })
      const timer = setImmediate(expire)
      return { cancel: () => clearImmediate(timer) }
    },
  })
  async function purge({ dryRun }: { dryRun?: boolean }) {
    const counts = { jobs: queue.left, scheduled: 0, dead: 0 }
    if (!dryRun)
      await purges.run('mails', 'all', () => {
        queue.purges += 1
        return end.promise
      })
    return counts
  }
  const missing = () => Promise.reject(Object.assign(new Error('no such route'), { code: 'NOT_FOUND' }))
  const calls = { purge, change: missing, other: missing }
  return {
    queue,
    purgeAll: () => changeAllAnywhere(calls, { action: 'purge', state: 'unfinished' }, () => {}),
  }
}

test('a purge without a cursor goes on when it outlasts its request, and its client asks until its end', async () => {
  const { queue, purgeAll } = slowQueue(100)
  assert.deepEqual([(await purgeAll()).changed, queue], [300, { left: 0, purges: 1 }])
})

test('a client gives up on such a purge if it makes no progress', async () => {
  await assert.rejects(slowQueue(0).purgeAll(), /the purge of mails has not finished yet, and goes on/)
})

for (const dryRun of [false, true])
  test(`a ${dryRun ? 'preview' : 'purge'} that meets an older node after a newer one counts each job once`, async () => {
    let left = 300
    const calls = {
      async change({ after }: { after?: unknown }) {
        if (after !== undefined) throw Object.assign(new Error('no such route'), { code: 'NOT_FOUND' })
        if (!dryRun) left -= 100
        return { changed: 100, spared: 0, next: 'more' }
      },
      purge: async () => ({ jobs: left, scheduled: 0, dead: 0 }),
      other: () => assert.fail('a purge without a filter is one request'),
    }
    const sums = await changeAllAnywhere(calls, { action: 'purge', state: 'unfinished', dryRun }, () => {})
    assert.deepEqual([sums.changed, sums.counts.jobs], [300, 300])
  })

test('a retry that meets an older node after a newer one counts the jobs that stay dead once', async () => {
  const left = { spared: 2, staysDead: { deleted: 3, unusable: 0, idTaken: 0, stalled: null } }
  const calls = {
    async change({ after }: { after?: unknown }) {
      if (after !== undefined) throw Object.assign(new Error('no such route'), { code: 'NOT_FOUND' })
      return { changed: 10, ...left, next: 'more' }
    },
    purge: () => assert.fail('it is no purge'),
    other: async () => ({ changed: 5, ...left }),
  }
  const sums = await changeAllAnywhere(calls, { action: 'retry', state: 'dead' }, () => {})
  assert.deepEqual([sums.changed, sums.spared, sums.staysDead], [15, left.spared, left.staysDead])
})
