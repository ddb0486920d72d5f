import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LongPurges } from '../../../../src/storage-node/delivery/operators/long-purges.ts'

test('a purge without a cursor goes on when it outlasts its request, and the next request waits for its end', async () => {
  const end = Promise.withResolvers<any>()
  const purges = new LongPurges({
    timer(_, expire) {
      const timer = setImmediate(expire)
      return { cancel: () => clearImmediate(timer) }
    },
  })
  let begun = 0
  const ask = () =>
    purges.run('mails', 'all', () => {
      begun += 1
      return end.promise
    })
  await assert.rejects(ask(), /the purge of mails has not finished yet, and goes on/)
  const again = ask()
  end.resolve({ available: 300 })
  assert.deepEqual([await again, begun], [{ available: 300 }, 1])
})
