// A handler that has returned has done its work, also if what it has returned cannot be stored.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import type { QueueError } from '../../packages/dmq-queue/src/index.ts'
import { runDmq } from '../harness/cli.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { failureOf, QUIETLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

async function dmq(...args: string[]): Promise<string> {
  const { code, out, err } = await runDmq(scene.cluster.restUrl, '', [...args, '--timeout', '120s'])
  assert.equal(code, 0, out + err)
  return out
}

function circular(): object {
  const response = { status: 200, request: {} }
  return Object.assign(response.request, { response })
}

for (const [what, result, why] of [
  ['is not JSON', circular, /circular structure/],
  ['is too large', () => 'x'.repeat(2 ** 20), /the result has 1048578 bytes.*Raise its jobBytesMax/],
] as const)
  test(`a job whose result ${what} completes once, and onError and result() say why it has none`, async () => {
    const name = await scene.newQueue()
    const queue = scene.connect().queue(name)
    const ids = [await queue.send(1), await queue.send(2, { keepCompleted: { count: 0 } })]
    const failures = ids.map(id => failureOf(queue.result(id)))
    const events = await queue.events()
    const heard: QueueError[] = []
    queue.work(result, { onError: error => heard.push(error as QueueError) })
    for await (const { event, id, resultError } of events)
      if (event === 'completed' && id === ids[1]) {
        assert.match(resultError!, why)
        break
      }
    for (const error of [await failures[0]!, ...heard]) {
      assert.equal(error.code, 'RESULT_NOT_STORED')
      assert.match(error.message, why)
    }
    await failures[1]
    const { phase, attempts, resultError } = (await queue.job(ids[0]!))!
    assert.deepEqual([phase, attempts, heard.length, (await queue.counts()).dead], ['completed', 1, 2, 0])
    assert.match(resultError!, why)
    assert.match(
      await dmq('job', 'wait', name, ids[0]!),
      /completed without a result, since that could not be stored/,
    )
  })

test('a child whose result cannot be stored fails once, and so does its parent', async () => {
  const queue = scene.connect().queue<string>(await scene.newQueue())
  const ran: string[] = []
  // The worker finds the first fault, and the leader the second.
  const results: Record<string, unknown> = { circular: circular(), large: 'x'.repeat(600_000) }
  queue.work(({ value }) => ran.push(value) && results[value], QUIETLY)
  for (const value of Object.keys(results)) {
    const parent = await queue.send('parent', { children: [{ id: value, value }] })
    assert.equal((await failureOf(queue.result(parent))).code, 'JOB_FAILED')
    assert.match((await queue.job(value))!.reason!, /has returned, but its result cannot be stored/)
  }
  assert.deepEqual(ran, Object.keys(results))
})

test('an acknowledgement with both a result and why there is none, or with neither, is refused', async () => {
  const name = await scene.newQueue()
  const queue = scene.connect().queue(name)
  const id = await queue.send(1)
  const url = `${scene.cluster.urls[0]}/api/v1/storage/queues/${name}`
  const { receipt } = await until(
    'the job is received',
    async () => (await ask('POST', `${url}/receive`, { worker: 'w' })).body.records?.[0],
  )
  for (const outcome of [{}, { result: '1', resultError: 'too large' }]) {
    const { status, body } = await ask('POST', `${url}/acknowledge`, { complete: [{ receipt, ...outcome }] })
    assert.equal(status, 400)
    assert.match(body.error.message, /give either result or resultError/)
  }
  assert.equal((await queue.job(id))!.phase, 'running')
})
