import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Follower } from '../../../../src/storage-node/registry/follower.ts'
import { LeaderLog } from '../../../../src/storage-node/registry/leader-log.ts'
import { recordOf } from '../../../../src/storage-node/registry/stored.ts'

/** Broker 1, which leads the topic of the registry. */
function brokerWith(more: object): any {
  const image = { topic: () => ({ id: 'topic', rows: [0] }), partition: () => ({ leader: 1 }) }
  const clock = { timer: () => ({ cancel() {} }) }
  return { clusterView: { image, serves: true }, clock, peers: { serve() {} }, ...more }
}

function schema(subject: string, id: number) {
  const value = { subject, version: 1, id, guid: `${id}`, schemaType: 'AVRO', schema: '"int"' } as const
  return recordOf({ type: 'SCHEMA', subject, version: 1, value })
}

test('a change is not appended behind a record that its writer has not seen', async () => {
  const appended: Buffer[] = []
  const hosted = {
    knowsCommitted: true,
    end: 6,
    appendAsLeader: (batch: Buffer): object => ({
      kind: 'appended',
      endOffset: hosted.end + appended.push(batch),
    }),
    whenCommitted: (_: number, then: (isCommitted: boolean) => void) => then(true),
  }
  const log = new LeaderLog(
    brokerWith({ led: () => ({ hosted }), capacity() {}, writeFault: null, expiryClock: { epoch: () => 0 } }),
  )
  const append = (offset: number) => log.append([schema('a', 1)], offset, () => {})
  await assert.rejects(append(5), { code: 'REGISTRY_UNAVAILABLE', message: /not committed yet/ })
  assert.equal(appended.length, 0)
  await append(6)
  assert.equal(appended.length, 1)
})

test('a copy is read anew if compaction has removed a tombstone that it has not seen', async () => {
  let topic = { records: [schema('gone', 1)], end: 1, deleteHorizon: 0 }
  async function ask(_broker: number, _message: unknown, { offset, confirms }: any) {
    // Only catching up reads, so that the copy stays behind in between.
    if (!confirms) await new Promise(() => {})
    const records = offset < topic.end ? topic.records : []
    return { ...topic, records, next: topic.end }
  }
  const parts = { broker: brokerWith({ peerClient: { ask } }), bytesMax: 2 ** 20, onBug: assert.ifError }
  const follower = new Follower(parts as any)
  const counts = async () => {
    const { subjects } = await follower.catchUp()
    return ['gone', 'kept'].map(subject => subjects.versions(subject).length)
  }
  assert.deepEqual(await counts(), [1, 0])
  topic = { records: [schema('kept', 2)], end: 3, deleteHorizon: 2 }
  assert.deepEqual(await counts(), [0, 1])
})
