// Lists and searches of keys, where a test needs their leader or an older level.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { listKeys } from '../../src/storage-node/jobs/store/keys/key-views.ts'
import { until } from '../harness/until.ts'
import { sharedScene } from './delivery-scene.ts'
import { queueIn } from './many-jobs-scene.ts'

describe('the names of keys', () => {
  const shared = sharedScene(1)

  for (const [name, asked] of Object.entries({ list: {}, search: { search: 'CM' } }))
    test(`a ${name} names the keys whose jobs begin while it reads`, async t => {
      const queue = await queueIn(shared.scene, name, { fair: true })
      for (const key of ['acme-1', 'acme-2']) await queue.send([key], key)
      const { store } = queue.leader()
      const reads = t.mock.method(store, 'recordAt', async (offset: number) => {
        reads.mock.restore()
        await shared.scene.take(name, 2)
        return store.recordAt(offset)
      })
      const { keys } = await until('all are searched', async () => {
        const list = await listKeys(store, asked)
        return list.unsearched === undefined ? list : undefined
      })
      assert.deepEqual(
        keys.map(({ key }) => key),
        ['acme-1', 'acme-2'],
      )
    })

  test('a list has the counts of one moment, also if workers take the jobs while it reads', async t => {
    const queue = await queueIn(shared.scene, 'moment', { fair: true })
    for (const key of ['a', 'b']) await queue.send([key], key)
    const { store } = queue.leader()
    const reads = t.mock.method(store, 'recordAt', async (offset: number) => {
      reads.mock.restore()
      await shared.scene.take('moment', 2)
      return store.recordAt(offset)
    })
    const { keys } = await listKeys(store, {})
    assert.deepEqual(
      keys.map(({ key, available, running }) => `${key}: ${available} available, ${running} running`),
      ['a: 1 available, 0 running', 'b: 1 available, 0 running'],
    )
  })

  test('the names of keys that are gone make room for a search', async () => {
    const queue = await queueIn(shared.scene, 'many')
    await queue.send(['a1'], 'acme')
    const { store } = queue.leader()
    const names = store.keys.searchedNames()
    for (let keyHash = 1; keyHash <= 200_000; keyHash++) names.set(keyHash, 'gone')
    assert.equal((await listKeys(store, { search: 'cm' })).total, 1)
  })
})
