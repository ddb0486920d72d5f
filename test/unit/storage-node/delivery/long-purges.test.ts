import assert from 'node:assert/strict'
import { test } from 'node:test'
import { purgeAll } from '../../../../src/shared/protocol/rest/purge-all.ts'
import { LongPurges } from '../../../../src/storage-node/delivery/operators/long-purges.ts'

/** A queue of 300 jobs, of which a purge drops `step` in the time of one request. */
function slowQueue(step: number) {
  const queue = { left: 300, purges: 0 }
  const end = Promise.withResolvers<void>()
  const purges = new LongPurges({
    timer(_, expire) {
      queue.left -= step
      if (queue.left === 0) end.resolve()
      const timer = setImmediate(expire)
      return { cancel: () => clearImmediate(timer) }
    },
  })
  async function ask(dryRun: boolean) {
    const counts = { jobs: queue.left, scheduled: 0, dead: 0 }
    if (!dryRun)
      await purges.run('mails', 'all', () => {
        queue.purges += 1
        return end.promise
      })
    return counts
  }
  return { queue, ask }
}

test('a purge that outlasts its request goes on, and its client tells of the progress until its end', async () => {
  const { queue, ask } = slowQueue(100)
  const progress: string[] = []
  const { jobs } = await purgeAll(ask, (left, total) => progress.push(`${left} of ${total}`))
  assert.deepEqual([jobs, progress, queue], [300, ['200 of 300', '100 of 300'], { left: 0, purges: 1 }])
})

test('a client gives up on a purge that makes no progress', async () => {
  await assert.rejects(purgeAll(slowQueue(0).ask), /the purge of mails has not finished yet, and goes on/)
})
