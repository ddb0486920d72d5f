import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newOrder, patiently, startScene } from './scene.ts'

const scene = await startScene({ brokers: 3, config: { 'min.insync.replicas': '3' } })

test('an event that too few replicas have does not count as sent, and is sent again', async () => {
  const broker = scene.cluster.broker(3)
  await broker.kill()
  await scene.place(newOrder('o-1'))
  const relay = scene.start('relay', { TRAP: 'SIGKILL after' })
  const [outcome] = await relay.prints(/trapped|relay: .*replicas/)
  assert.notEqual(outcome, 'trapped', 'the send has succeeded')

  await broker.start()
  await relay.prints(/trapped/)
  await scene.cluster.records('orders', { atLeast: 1, ...patiently })
  assert.equal((await scene.topic())['o-1']![0], 'placed')
})
