import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Rate } from '../../../../src/clients/cli/rate.ts'

test('people see how fast it goes, and programs see nothing', t => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  let [seen, other] = ['', '']
  const rate = new Rate({ isTTY: true, write: (text: string) => (seen += text) })
  const silent = new Rate({ write: (text: string) => (other += text) })
  for (const records of [5, 2]) {
    for (const one of [rate, silent]) one.add(records)
    t.mock.timers.tick(1_000)
  }
  for (const one of [rate, silent]) one.end()
  const erase = '\r\u001b[K'
  const lines = ['5 records, 5 in the last second', '7 records, 2 in the last second', '']
  assert.deepEqual([seen, other], [lines.map(line => erase + line).join(''), ''])
})
