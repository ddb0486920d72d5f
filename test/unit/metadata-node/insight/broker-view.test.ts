import assert from 'node:assert/strict'
import { test } from 'node:test'
import { brokerView } from '../../../../src/metadata-node/insight/overview/broker-view.ts'
import type { Context } from '../../../../src/metadata-node/rest-api/context.ts'
import { SESSION_MS, Stage } from '../controller/stage.ts'

/** Returns the broker as the controller shows it, and as another node does. */
function views(stage: Stage, brokerId: number) {
  const { metadata, clock, brokers, resourcesOf } = stage
  return [{ brokers }, null].map(dutiesOrNull => {
    const context = { metadata, clock, controller: { dutiesOrNull, resourcesOf } } as unknown as Context
    const { status, statusReason, statusSince } = brokerView(context, metadata.image.broker(brokerId)!)
    return { status, statusReason, statusSince }
  })
}

test('the reason and the time of UNREACHABLE are its own; who is not the controller knows nothing of it', async () => {
  const stage = await new Stage().withBrokers(1)
  const image = { status: 'ONLINE', statusReason: 'heartbeats arrive', statusSince: stage.clock.epoch() }
  assert.deepEqual(views(stage, 1), [image, image])
  await stage.pass(SESSION_MS / 2 + 1_000)
  assert.deepEqual(views(stage, 1), [
    {
      status: 'UNREACHABLE',
      statusReason: 'no heartbeat for 4000 ms; OFFLINE in 2000 ms if none comes',
      statusSince: stage.clock.epoch() - 1_000,
    },
    image,
  ])
  await stage.beat(1)
  assert.deepEqual(views(stage, 1), [image, image])
})
