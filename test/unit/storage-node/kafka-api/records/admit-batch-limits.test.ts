import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../../src/shared/io/node-clock.ts'
import { Turn } from '../../../../../src/shared/protocol/kafka/batch-content.ts'
import { codecOf } from '../../../../../src/shared/protocol/kafka/record-batch.ts'
import { admitBatch } from '../../../../../src/storage-node/kafka-api/records/admit-batch.ts'
import { limitsOf } from '../../../../../src/storage-node/kafka-api/records/batch-faults.ts'
import { batch, CODECS } from '../../../../harness/kafka/requests.ts'
import { settle } from '../../../metadata-node/consensus/fake-clock.ts'

const zeros = (mib: number) =>
  batch([{ key: null, value: Buffer.alloc(mib * 2 ** 20) }], { codec: CODECS.zstd })

function admit(records: Buffer, config = {}, clock: Pick<typeof nodeClock, 'afterPending'> = nodeClock): any {
  const limits = { ...limitsOf(config), version: 9, now: Date.now(), isInTransaction: false }
  return admitBatch(Buffer.from(records), { limits, config, turn: new Turn(), clock })
}

test('Produce: four large batches are validated at a time, and a fifth waits', async () => {
  const large = zeros(3)
  const paused: (() => void)[] = []
  const begun = new Set<number>()
  let isHeld = true
  const verdicts = [0, 1, 2, 3, 4].map(i =>
    admit(
      large,
      {},
      {
        afterPending(goOn) {
          begun.add(i)
          if (isHeld) paused.push(goOn)
          else goOn()
        },
      },
    ),
  )
  await settle()
  const atOnce = [...begun]
  isHeld = false
  for (const goOn of paused) goOn()
  const counts = (await Promise.all(verdicts)).map(({ header }) => header.count)
  assert.deepEqual(
    [atOnce, counts],
    [
      [0, 1, 2, 3],
      [1, 1, 1, 1, 1],
    ],
  )
})

test("Produce: a batch that decompresses to more than 32 MiB is not recompressed with its topic's codec", async () => {
  const config = { 'compression.type': 'gzip' }
  const codecAfter = async (mib: number) => codecOf((await admit(zeros(mib), config)).records)
  assert.deepEqual([await codecAfter(3), await codecAfter(32)], [CODECS.gzip, CODECS.zstd])
})
