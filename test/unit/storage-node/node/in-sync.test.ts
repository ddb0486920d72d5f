import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Image } from '../../../../src/shared/metadata/image.ts'
import { InSync } from '../../../../src/storage-node/node/in-sync.ts'

/** Broker 2 is the second replica of each partition. */
function imageOf(...partitions: object[]): Image {
  return {
    rowsWithReplicaOn: () => partitions.map((_, row) => row),
    partition: (row: number) => ({ replicas: [1, 2], leader: 1, reassignment: null, ...partitions[row] }),
    named: (partition: number) => ({ topic: 't', partition }),
  } as unknown as Image
}
const [IN, OUT] = [{ isr: 0b11 }, { isr: 0b01 }]

test('a node is in sync once it has been in each ISR, and stays so', () => {
  const inSync = new InSync(2)
  assert.equal(inSync.fault(imageOf(OUT, IN)), 'not in sync yet in 1 partition: t-0')
  assert.equal(inSync.fault(imageOf(IN, OUT)), null)
  assert.equal(inSync.fault(imageOf(OUT, OUT)), null)
})

test('partitions without a leader, and replicas that a move brings, do not count', () => {
  assert.equal(
    new InSync(2).fault(imageOf({ isr: 0, leader: null }, { ...OUT, reassignment: { adding: 0b10 } })),
    null,
  )
  assert.match(new InSync(2).fault(imageOf({ ...OUT, reassignment: { adding: 0 } }))!, /t-0/)
})
