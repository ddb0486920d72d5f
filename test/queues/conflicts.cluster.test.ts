// A change of a job that rests on outdated knowledge changes nothing.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Change, ChangeResult, ChangesBody } from 'dmq-wire/rest/job-change-schemas'
import type { ReadAnswer, ReadBody } from 'dmq-wire/rest/job-read-schemas'
import { sharedScene } from './delivery-scene.ts'

describe('conflicts of changes', () => {
  const shared = sharedScene(1)

  async function newQueue(name: string) {
    const { scene } = shared
    await scene.known(scene.create({ name, partitions: 1 }))
    const post = (route: string, body: object) =>
      scene.atStorage('POST', `/queues/${name}/tracked/${route}`, body)
    return {
      change: async (changes: Change[], more: Partial<ChangesBody> = {}): Promise<ChangeResult[]> =>
        (await post('change', { changes, ...more })).results,
      read: (body: ReadBody): Promise<ReadAnswer> => post('read', body),
      /** Resolves with the lock of the attempt. */
      take: async (worker: string) => (await scene.take(name, 1, { worker }))[0]!.status!.lock!,
      leave: (worker: string) => scene.acknowledge(name, { leave: { worker } }),
    }
  }

  test('ifNotes: nothing is changed if a note was set, changed or deleted since it was read', async () => {
    const { change, read } = await newQueue('notes')
    await change([{ note: { name: 'owner', value: 'ada' } }])
    const changes = [{ add: { id: 'a', value: 'a' } }, { note: { name: 'owner', value: 'eve' } }]
    const stored = async () => {
      const { jobs, notes } = await read({ ids: ['a'], notes: ['owner'] })
      return [jobs[0]?.id, notes![0]?.value]
    }
    const current = [
      { name: 'owner', value: 'ada' },
      { name: 'missing', value: null },
    ]

    for (const outdated of [
      { name: 'owner', value: null },
      { name: 'owner', value: 'bob' },
      { name: 'missing', value: 'ada' },
    ]) {
      assert.deepEqual(
        await change(changes, { ifNotes: [...current, outdated] }),
        [],
        JSON.stringify(outdated),
      )
      assert.deepEqual(await stored(), [undefined, 'ada'])
    }
    await change(changes, { ifNotes: current })
    assert.deepEqual(await stored(), ['a', 'eve'])
  })

  test('a worker that has lost its job gets LOCK_LOST for its data, progress and log', async () => {
    const { change, read, take, leave } = await newQueue('lost')
    const id = 'a'
    await change([{ add: { id, value: 'sent' } }])
    const oldLock = await take('old')
    await leave('old')
    const newLock = await take('new')
    const write = async (lock: number, text: string) => {
      const results = await change([
        { update: { id, lock, value: text } },
        { update: { id, lock, progress: text } },
        { log: { id, lock, line: text } },
      ])
      return results.map(({ error }) => error?.code)
    }

    assert.deepEqual(await write(newLock, 'new'), [undefined, undefined, undefined])
    assert.deepEqual(await write(oldLock, 'old'), ['LOCK_LOST', 'LOCK_LOST', 'LOCK_LOST'])
    const { jobs, log } = await read({ ids: [id], withData: true, log: { id } })
    assert.deepEqual([jobs[0]!.data!.value, jobs[0]!.progress, log], ['new', 'new', ['new']])
  })
})
