// Dead flows can be retried, and their jobs stay the same jobs.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Reject } from '../../src/clients/queue-library/index.ts'
import { flowScene, untilPhase } from './flow-scene.ts'
import { QUIETLY } from './scene.ts'

const { shared, dmq, newQueues, untilDead } = flowScene()

test('a child that is added again keeps its runId, and that of a flow which is sent anew has another', async () => {
  const [imports, rows] = await newQueues()
  const runIds: string[] = []
  imports.work(() => {})
  rows.work(({ runId }) => runIds.push(runId) === 1 && Promise.reject(new Reject('a bug')), QUIETLY)
  const send = () => imports.send(0, { id: 'p', children: [{ queue: rows, id: 'c', value: 1 }] })
  await send()
  await untilPhase(imports, 'p', 'dead')
  await rows.remove('c')
  await imports.retry('p')
  await imports.result('p')
  await imports.result(await send())
  assert.deepEqual(
    runIds.map(one => one === runIds[0]),
    [true, true, false],
  )
})
