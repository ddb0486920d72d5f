import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Follower } from '../../../../src/storage-node/registry/follower.ts'
import { recordOf } from '../../../../src/storage-node/registry/stored.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'

/** Reads a topic of two schemas, one at a time. */
function catchUp(bytesMax: number, end = 2) {
  async function ask(_broker: number, _message: unknown, { offset, confirms }: any) {
    // Only catching up reads, so that its outcome is that of the copy.
    if (!confirms) await new Promise(() => {})
    const place = { subject: `s${offset}`, version: 1 }
    const value = {
      ...place,
      id: offset + 1,
      guid: `${offset}`,
      schemaType: 'AVRO',
      schema: '"int"',
    } as const
    return {
      records: [recordOf({ type: 'SCHEMA', ...place, value })],
      next: offset + 1,
      end,
      deleteHorizon: 0,
    }
  }
  const image = { topic: () => ({ id: 'topic', rows: [0] }), partition: () => ({ leader: 1 }) }
  const broker = { clusterView: { image, serves: true }, clock: new FakeClock(), peerClient: { ask } }
  return new Follower({ broker, bytesMax, onBug: assert.ifError } as never).catchUp()
}

test('a node stops reading the topic of the registry beyond twice its memory for schemas', async () => {
  const { bytes } = (await catchUp(2 ** 20, 1)).subjects
  assert.equal((await catchUp(bytes / 2)).offset, 2)
  await assert.rejects(catchUp(bytes / 2 - 1), { code: 'REGISTRY_UNAVAILABLE', message: /raise --memory/ })
})
