import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Scene } from './scene.ts'

test('a job is found by its id, however much was sent after it', async () => {
  await using scene = await Scene.start()
  const queue = scene.connect().queue(await scene.newQueue())
  const id = await queue.send('withdrawn')
  for (let i = 0; i < 30; i++)
    await queue.sendMany(Array.from({ length: 10 }, () => ({ value: 'x'.repeat(1_000_000) })))
  assert.equal((await queue.job(id))?.value, 'withdrawn')
  assert.deepEqual([await queue.retry(id), await queue.remove(id)], [false, true])
  assert.deepEqual([await queue.job(id), await queue.remove(id)], [null, false])
})
