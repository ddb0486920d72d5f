import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Acknowledger } from '../../src/clients/queue-library/acknowledger.ts'
import { RequestFailed } from '../../src/shared/protocol/rest/client/request-failed.ts'
import { until } from '../harness/until.ts'

test('the hold of a key that a queue refuses costs no job its acknowledgement', async () => {
  const confirmed: unknown[] = []
  const errors: string[] = []
  async function askAboutJobs({ body }: { body: unknown }) {
    const text = typeof body === 'string' ? body : JSON.stringify(body)
    if (text.includes('holdsKey')) throw new RequestFailed('INVALID_REQUEST', 'holdsKey needs a direct queue')
    confirmed.push(JSON.parse(text))
    return { body: { lost: [] } }
  }
  const acknowledger: Acknowledger = new Acknowledger({
    nodes: { askAboutJobs } as never,
    queue: 'q',
    signal: new AbortController().signal,
    report: ({ message }) => errors.push(message),
    changed: () => acknowledger.flush(),
  })
  acknowledger.add({ receipt: 'a', verdict: { type: 'accept' }, isChild: false, onLost() {} })
  acknowledger.add({
    receipt: 'b',
    verdict: { type: 'release', delayMs: 5, holdsKey: true },
    isChild: false,
    onLost() {},
  })
  acknowledger.flush()
  await until('both are confirmed', async () => acknowledger.unconfirmed === 0)
  assert.deepEqual(confirmed, [{ accept: ['a'], release: [{ receipt: 'b', delayMs: 5 }] }])
  assert.deepEqual(errors, ['the key is not held, and only the job waits: holdsKey needs a direct queue'])
  assert.equal(acknowledger.hasApart, false)
})
