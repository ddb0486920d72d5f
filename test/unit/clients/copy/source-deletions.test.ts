import assert from 'node:assert/strict'
import { test } from 'node:test'
import { savedDeletions, withoutUndone } from '../../../../src/clients/copy/folder/saved-deletions.ts'
import { SourceDeletions } from '../../../../src/clients/copy/source-deletions.ts'

const told = [{ topicId: 'id', partition: 0, from: 0, to: 90, at: 1 }]

/** Returns the offsets that a restore leaves out after a run of the backup for each state of the log. */
async function leftOutAfter(...logs: object[]): Promise<number[][]> {
  let saved: any[] = []
  for (const log of logs) {
    const topic: any = { name: 't', origin: 'cluster/id', partitions: [log] }
    const source: any = { topics: async () => ({ topics: [topic] }) }
    const content: any = { topics: [{ ...topic, partitions: [{ start: 0, files: [] }] }], queues: new Map() }
    saved = savedDeletions(saved, await new SourceDeletions(source).confirmed(told, [topic]), content)
  }
  return saved.filter(({ from, to }) => from < to).map(({ from, to }) => [from, to])
}

test('a deleted range counts once the log begins behind it', async () => {
  assert.deepEqual(await leftOutAfter({ start: 0, away: 'no leader' }), [])
  assert.deepEqual(await leftOutAfter({ start: 0, away: 'no leader' }, { start: 95 }), [[0, 90]])
})

test('new records at the offsets of deleted ones are restored, also after retention has taken them', async () => {
  assert.deepEqual(await leftOutAfter({ start: 0 }), [])
  assert.deepEqual(await leftOutAfter({ start: 0 }, { start: 20 }), [])
})

test('a saved deletion is taken back if the source has the topic or the records again, and tells it no more', () => {
  const saved = [{ topicId: 'id', at: 2 }, { topicId: 'gone', at: 2 }, ...told]
  const shown: any = [{ name: 't', origin: 'cluster/id', partitions: [{ start: 30 }] }]
  assert.deepEqual(withoutUndone(saved, [], shown), [saved[1], { ...told[0], to: 30 }])
  assert.deepEqual(withoutUndone(saved, saved, shown), saved)
})
