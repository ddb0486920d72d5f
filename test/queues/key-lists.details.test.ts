// Lists and searches of keys, where a test needs their leader or an older level.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { droppedRowsIn } from '../../src/storage-node/delivery/tracked/dropped-locks.ts'
import { sharedScene } from './delivery-scene.ts'
import { queueIn } from './many-jobs-scene.ts'

describe('keys at level 20', () => {
  const shared = sharedScene(1, { level: 20 })

  test('a list that an older leader cannot make names the upgrade', async () => {
    const { scene } = shared
    await (await queueIn(scene, 'old', 'direct', { fair: true })).send(['a1'], 'a')
    for (const query of ['search=a', 'by=failures', 'by=full'])
      await assert.rejects(scene.write('GET', `/queues/old/keys?${query}`), /dmq features upgrade/)
    assert.equal((await scene.write('GET', '/queues/old/keys')).total, 1)
    assert.equal((await scene.write('GET', '/explain/group/old')).findings[0].code, 'HEALTHY')
  })

  test('the lock of a removed job is not stored', async () => {
    const queue = await queueIn(shared.scene, 'removed', 'direct', { maxRunningPerKey: 1 })
    await queue.send(['a1'], 'a')
    await shared.scene.take('removed', 1)
    await queue.change([{ remove: { id: 'a1', evenIfActive: true } }])
    assert.deepEqual(droppedRowsIn(queue.tracked().store.table), [])
  })
})
