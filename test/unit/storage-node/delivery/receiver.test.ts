import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { Receiver } from '../../../../src/storage-node/delivery/workers/receiver.ts'

test('a worker that loses its permission while its jobs are locked gets none, and they are given back', async () => {
  let [mayRead, givenBack] = [true, 0]
  const offer = { partition: 0, available: 1, hasRedelivery: false, suspects: null }
  const image = { topicById: () => ({ rows: [0] }), partition: () => ({ leader: 1 }) }
  const acquire = async () => {
    mayRead = false
    return { isDoubtful: false, jobs: [{ lockMs: 3_600_000 }] }
  }
  const broker = {
    clock: nodeClock,
    clusterView: { brokerId: 1, incarnationId: 'one', image },
    peers: { serve() {} },
  }
  const receiver = new Receiver(
    broker as never,
    { giveBack: () => givenBack++ } as never,
    { acquire, offers: () => ({ partitions: [offer] }) } as never,
  )
  const asked = {
    group: 'q',
    topicId: 't',
    worker: 'w',
    max: 1,
    waitMs: 0,
    lockMs: 0,
    request: '',
    isRepeat: false,
  }
  const checkRights = () => assert.ok(mayRead, 'revoked')
  await assert.rejects(
    receiver.receive({ ...asked, left: new AbortController().signal, checkRights }),
    /revoked/,
  )
  assert.equal(givenBack, 1)
})
