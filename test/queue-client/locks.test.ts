import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { Locks } from '../../packages/dmq-queue/src/locks.ts'
import type { Nodes } from '../../packages/dmq-queue/src/nodes.ts'
import { within } from '../harness/until.ts'

type Renewal = PromiseWithResolvers<{ body: { lost: string[] } }> & { readonly renew: string[] }

/** Locks of 30 ms on a clock that stands still between the steps of the test. */
function keeping(t: TestContext, ...receipts: string[]) {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const [events, end, lost] = [new EventEmitter(), new AbortController(), [] as string[]]
  t.after(() => end.abort())
  const ask = ({ body }: { body: string }) => {
    const renewal: Renewal = { ...Promise.withResolvers(), ...JSON.parse(body) }
    events.emit('renewal', renewal)
    return renewal.promise
  }
  const locks = new Locks({
    nodes: { askAboutJobs: ask } as unknown as Nodes,
    queue: 'mails',
    signal: end.signal,
    report: assert.fail,
  })
  const letGo = receipts.map(receipt =>
    locks.keep(receipt, 30, () => lost.push(receipt) && events.emit('loss')),
  )
  async function at(time: number, event: 'renewal' | 'loss'): Promise<Renewal> {
    // The answer to the last renewal is taken in at the time before.
    await new Promise(setImmediate)
    now = time
    return (await within(`a ${event}`, once(events, event)))[0]
  }
  return { at, lost, letGo }
}

test('locks: are renewed together at each third of their time, until they are let go or lost', async t => {
  const { at, lost, letGo } = keeping(t, 'a', 'b', 'c')
  for (const time of [10, 20, 30, 40]) {
    const renewal = await at(time, 'renewal')
    assert.deepEqual(renewal.renew, ['a', 'b', 'c'])
    renewal.resolve({ body: { lost: time === 40 ? ['b'] : [] } })
  }
  letGo[0]!()
  assert.deepEqual((await at(50, 'renewal')).renew, ['c'])
  assert.deepEqual(lost, ['b'])
})

test('locks: one whose renewal is not confirmed is lost at its end', async t => {
  const { at, lost } = keeping(t, 'a')
  const renewal = await at(10, 'renewal')
  renewal.reject(new RequestFailed('UNREACHABLE', 'no answer', undefined, { mayRetry: true }))
  await at(30, 'loss')
  assert.deepEqual(lost, ['a'])
})
