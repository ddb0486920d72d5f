import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OwnChildren } from '../../packages/dmq-queue/src/jobs/children.ts'
import { chosenVerdict } from '../../packages/dmq-queue/src/verdicts.ts'

const status = { id: 'parent', lock: 1, position: { partition: -1, offset: 0 } }

test('children for which the leader has no room cost their parent no attempt, unlike those that are refused', async () => {
  const verdictAfter = (code: string) => {
    const calls = { tryChange: async () => ({ error: { code, message: 'no' } }) }
    const job = { queue: 'jobs', status: status as never, codec: { format: 'json', isLossy: false } as const }
    return new OwnChildren(calls as never, job, new AbortController())
      .waitFor([{ value: 1 }])
      .catch(chosenVerdict)
  }
  for (const code of ['KAFKA_STORAGE_ERROR', 'SCHEDULE_FULL'])
    assert.partialDeepStrictEqual(await verdictAfter(code), {
      type: 'release',
      counts: false,
      delayMs: 5_000,
    })
  assert.equal((await verdictAfter('NO_ROOM_FOR_CHILDREN'))!.type, 'reject')
  assert.equal((await verdictAfter('KEY_IS_FULL')) ?? null, null)
})
