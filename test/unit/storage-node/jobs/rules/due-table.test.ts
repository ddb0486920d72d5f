import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type DueJob, DueTable } from '../../../../../src/storage-node/jobs/rules/due-table.ts'
import { Chance } from '../../../../harness/chance.ts'

test('the table agrees with a sorted list, while it grows and shrinks and its ids collide', () => {
  for (let seed = 0; seed < 6; seed++) {
    const [chance, table, model] = [new Chance(seed), new DueTable(), new Map<number, DueJob>()]
    const spread = chance.pick([1, 2_654_435_761])
    for (let offset = 0; offset < 6_000; offset++) {
      const number = chance.between(0, 900)
      const id = [(number >> 2) * spread, number] as const
      if (chance.happens(offset % 3_000 < 1_200 ? 0.9 : 0.02)) {
        const job = { id, offset, due: chance.between(0, 50) }
        table.set(job)
        model.set(number, job)
      } else {
        table.delete(id)
        model.delete(number)
      }
      assert.deepEqual(table.get(id), model.get(number), `seed ${seed}`)
      if (offset % 1_100 === 1_000) {
        table.deleteBefore(offset - 300)
        for (const [key, job] of model) if (job.offset < offset - 300) model.delete(key)
      }
      if (offset % 100 !== 0) continue
      const sorted = [...model.values()].sort((a, b) => a.due - b.due || a.offset - b.offset)
      assert.deepEqual([...table.inOrder()], sorted, `seed ${seed}`)
      const half = sorted.length >> 1
      assert.deepEqual([...table.inOrder(sorted[half - 1])], sorted.slice(half), `seed ${seed}`)
      assert.deepEqual(
        sorted.map(job => table.get(job.id)),
        sorted,
        `seed ${seed}`,
      )
    }
  }
})

test('a job takes at most 72 bytes, and the memory is given back', () => {
  const table = new DueTable()
  const idOf = (i: number) => [Math.imul(i, 0x9e3779b1) >>> 0, i] as const
  for (let i = 0; i < 50_000; i++) table.set({ id: idOf(i), offset: i, due: i })
  assert(table.bytes <= 72 * table.size, `${table.bytes}`)
  for (let i = 100; i < 50_000; i++) table.delete(idOf(i))
  assert(table.bytes <= 4 * 48 * 100, `${table.bytes}`)
})
