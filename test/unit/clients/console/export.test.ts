import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jsonLines } from '../../../../src/clients/console/text/export.ts'

const at = (partition: number, offset: number, timestamp: number): any => ({ partition, offset, timestamp })

test('an export merges its partitions by time, and keeps the order of each', () => {
  const lines = jsonLines([at(0, 1, 10), at(0, 0, 30), at(1, 1, 40), at(1, 0, 20)], 2)
    .trim()
    .split('\n')
  assert.deepEqual(
    lines.map(line => JSON.parse(line)).map(({ partition, offset }) => `${partition}:${offset}`),
    ['1:0', '0:0', '0:1', '1:1'],
  )
})
