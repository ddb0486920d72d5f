import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryBucket } from '../../../src/shared/io/memory-bucket.ts'
import { nodeClock } from '../../../src/shared/io/node-clock.ts'
import { NO_TIER } from '../../../src/shared/metadata/tier.ts'
import { baseOffsetOf } from '../../../src/shared/protocol/kafka/record-batch.ts'
import { newestSegment } from '../../../src/storage-node/broker/tiers/adoption.ts'
import { expiredObjects, unlistedObjects } from '../../../src/storage-node/broker/tiers/sweeps.ts'
import { ChunkCache } from '../../../src/storage-node/tiers/chunk-cache.ts'
import { keyOf, nameIn } from '../../../src/storage-node/tiers/keys.ts'
import { TIER_LIMITS } from '../../../src/storage-node/tiers/limits.ts'
import { RemoteChunks } from '../../../src/storage-node/tiers/remote-chunks.ts'
import { firstSince } from '../../../src/storage-node/tiers/remote-search.ts'
import { Replacements } from '../../../src/storage-node/tiers/replacements.ts'
import { SegmentTree } from '../../../src/storage-node/tiers/segment-tree.ts'
import { SegmentUpload } from '../../../src/storage-node/tiers/segment-upload.ts'
import { DamagedObject, TierStore } from '../../../src/storage-node/tiers/tier-store.ts'
import { batch, record, TIME } from '../../harness/kafka/requests.ts'

const limits = { ...TIER_LIMITS, groupSize: 4, pageKeys: 3 }
const BATCH_BYTES = batch([record('v')]).length

/** The tier of one partition, whose segments have two chunks of one record each. */
class Tier {
  readonly bucket = new MemoryBucket()
  row = NO_TIER
  aborted: any[] = []
  chunkBytes = BATCH_BYTES

  newStore = (more = {}) =>
    new TierStore({ bucket: this.bucket, clock: nodeClock, limits: { ...limits, ...more } })

  async add(count: number, leaderEpoch = 0, epochs = [{ epoch: 0, start: 0 }]): Promise<this> {
    const store = this.newStore()
    for (let left = count; left > 0; left--) {
      const [{ end }, number] = [this.row, this.row.number + 1]
      const upload = new SegmentUpload(
        end,
        async offset => {
          const one = batch([record('v')])
          one.writeBigInt64BE(BigInt(offset))
          return {
            batches: [one],
            aborted: this.aborted.filter(({ first, marker }) => first <= offset && offset <= marker),
          }
        },
        store.beginSums(),
      )
      await upload.fill(end + 2, { ...limits, chunkBytes: this.chunkBytes }, TIME)
      const earlier = await new SegmentTree(store, this.row).listBefore(number, limits.groupSize)
      const key = keyOf('c/t/0', { number, leaderEpoch, attempt: 1 }, '0'.repeat(8))
      const { ref, body } = await upload.seal(
        { key, number },
        { logStart: 0, epochs, earlier },
        Buffer.alloc(0),
      )
      await store.write(key, body)
      this.row = { ...this.row, end: end + 2, last: ref, number }
    }
    return this
  }

  reader(cacheBytes = 2 ** 20) {
    const [store, cache, lost] = [this.newStore(), new ChunkCache(nodeClock, cacheBytes), [] as object[]]
    const chunks = new RemoteChunks({
      store,
      cache,
      clock: nodeClock,
      limits,
      isStopped: () => false,
      replacements: new Replacements({ store, folders: () => ['c/t/0'], fits: () => true }),
      sound() {},
      damaged: range => lost.push(range),
    })
    const read = async (offset: number) => {
      const chunk = await chunks.load(this.row, offset)
      chunks.known(offset)
      return chunk
    }
    return { store, cache, chunks, lost, read }
  }

  flip(number: number, position: number): void {
    const object = [...this.bucket.objects.values()][number - 1]!
    object[(object.length + position) % object.length]! ^= 1
  }
}

test('each offset is found with one footer for each level of the list', async () => {
  const tier = await new Tier().add(70)
  for (let offset = 0; offset < 140; offset++) {
    const { store, read } = tier.reader()
    assert.equal(baseOffsetOf((await read(offset)).content), offset)
    assert.ok(store.measures.requests <= 6, `${store.measures.requests} requests for offset ${offset}`)
  }
  assert.deepEqual(await new SegmentTree(tier.newStore(), { ...tier.row, start: 7 }).totals(), {
    bytes: 134 * BATCH_BYTES,
    records: 133,
  })
})

test('short reads of the local log share a chunk, if they fit', async () => {
  for (const [chunkBytes, expected] of [
    [2 * BATCH_BYTES, { to: 2, bytes: 2 * BATCH_BYTES }],
    [2 * BATCH_BYTES - 1, { to: 1, bytes: BATCH_BYTES }],
  ] as const) {
    const tier = await Object.assign(new Tier(), { chunkBytes }).add(1)
    const { to, content } = await tier.reader().read(0)
    assert.deepEqual({ to, bytes: content.length }, expected)
  }
})

test('a changed offset in an object is damage, and costs only its chunk', async () => {
  const tier = await new Tier().add(2)
  tier.flip(1, 7)
  const { read, lost } = tier.reader()
  await assert.rejects(read(0), DamagedObject)
  assert.deepEqual([lost, (await read(1)).from], [[{ from: 0, to: 1 }], 1])
})

test('a damaged footer costs only its segment, whichever it is', async () => {
  for (let number = 1; number <= 18; number++) {
    const tier = await new Tier().add(18)
    tier.flip(number, -20)
    const { read } = tier.reader()
    const failed: number[] = []
    for (let offset = 0; offset < 36; offset++) await read(offset).catch(() => failed.push(offset))
    assert.deepEqual(failed, [2 * number - 2, 2 * number - 1])
  }
})

test('footers that were damaged during an upload serve again when they are put back', async () => {
  const tier = await new Tier().add(6)
  for (const number of [5, 6]) tier.flip(number, -20)
  await tier.add(12)
  for (const number of [5, 6]) tier.flip(number, -20)
  const { read } = tier.reader()
  for (let offset = 0; offset < 36; offset++) assert.equal((await read(offset)).from, offset)
})

test('no object is deleted that a damaged footer may list', async () => {
  const tier = await new Tier().add(6)
  for (const number of [5, 6]) tier.flip(number, -20)
  const parts = { store: tier.newStore(), clusterView: { clusterId: 'c', image: { cluster: {} } } }
  const expired = expiredObjects({ topicId: 't', partition: 0 }, { ...tier.row, start: 8 }, parts as never)
  for await (const { key } of expired) await tier.bucket.remove(key)
  assert.deepEqual(
    [...tier.bucket.objects.keys()].map(key => nameIn(key)!.number),
    [5, 6],
  )
})

/** Returns the numbers of the objects in the folder of its original that a sweep of a clone would delete. */
async function sweptByClone(sweep: typeof expiredObjects, tier: Tier, row: object, keepsNewer = true) {
  const clusterView = { clusterId: 'clone', image: { cluster: { tiers: { formerIds: ['c'] } } } }
  const rules = { store: tier.newStore(), clusterView, keepsNewer }
  const objects = sweep({ topicId: 't', partition: 0 }, { ...tier.row, ...row }, rules as never)
  return Array.fromAsync(objects, ({ key }) => nameIn(key)!.number)
}

test('a plain claim spares the objects that a list which was cut back has lost', async () => {
  const tier = await new Tier().add(4)
  const cutBack = { start: 2, end: 2, last: null, inherited: { c: 4 } }
  assert.deepEqual(await sweptByClone(expiredObjects, tier, cutBack), [1])
})

test('a plain claim spares an orphan of the original, which may be longer than the listed object', async () => {
  const tier = await new Tier().add(2)
  const orphan = keyOf('c/t/0', { number: 2, leaderEpoch: 1, attempt: 1 }, '0'.repeat(8))
  tier.bucket.objects.set(orphan, tier.bucket.objects.get(tier.row.last!.key)!)
  const row = { inherited: { c: 2 } }
  assert.deepEqual(await sweptByClone(unlistedObjects, tier, row), [])
  assert.deepEqual(await sweptByClone(unlistedObjects, tier, row, false), [2])
})

test('the footer of each segment names a transaction that is aborted across three', async () => {
  const tier = new Tier()
  tier.aborted = [{ producerId: 7, first: 1, marker: 5 }]
  for (let number = 1; number <= 3; number++) {
    await tier.add(1)
    const { store, read } = tier.reader()
    assert.deepEqual([(await read(2 * number - 1)).aborted, store.measures.requests], [tier.aborted, 2])
  }
})

test('500 readers at once stay within the cache, and all get their records', async () => {
  const tier = await new Tier().add(50)
  const { cache, read } = tier.reader(5 * BATCH_BYTES)
  const get = tier.bucket.readPart.bind(tier.bucket)
  let most = 0
  tier.bucket.readPart = (...part) => {
    most = Math.max(most, cache.bytes)
    return get(...part)
  }
  const offsets = Array.from({ length: 500 }, (_, i) => (37 * i) % 100)
  assert.deepEqual(await Promise.all(offsets.map(async offset => (await read(offset)).from)), offsets)
  assert.equal(most, 5 * BATCH_BYTES)
})

test('a chunk that gives way is freed, but not under its reader or a search', async () => {
  const tier = await new Tier().add(2)
  const get = tier.bucket.readPart.bind(tier.bucket)
  tier.bucket.readPart = async (...part) => Buffer.from(new Uint8Array((await get(...part))!).buffer)
  const { store, chunks, read } = tier.reader(BATCH_BYTES)
  const offsets = [0, 1, 2, 3]
  const searches = offsets.map(start =>
    firstSince({ store, chunks, row: tier.row, start, withMemory: work => work() }, 0, 4),
  )
  const reads = offsets.map(offset => read(offset).then(({ content }) => baseOffsetOf(content)))
  assert.deepEqual(await Promise.all(reads), offsets)
  assert.deepEqual(
    (await Promise.all(searches)).map(found => found!.offset),
    offsets,
  )

  const { content } = await read(0)
  await read(1)
  assert.equal(content.length, BATCH_BYTES)
  await new Promise<void>(nodeClock.afterPending)
  assert.equal(content.length, 0)
})

test('a request that hangs fails at its deadline', async () => {
  const tier = await new Tier().add(1)
  tier.bucket.readPart = () => new Promise(() => {})
  await assert.rejects(tier.newStore({ requestMs: 1 }).footer(tier.row.last!), /no response within 0.001 s/)
})

test('an adoption passes over a segment only if the log contradicts it, and has a later epoch', async () => {
  const tier = await new Tier().add(1)
  await tier.add(1, 5, [
    { epoch: 0, start: 0 },
    { epoch: 5, start: 2 },
  ])
  const adoptedBy = async (...epochs: number[]) => {
    const hosted = {
      topicId: 't',
      id: 0,
      end: epochs.length,
      lastEpoch: epochs.at(-1) ?? null,
      epochAt: (at: number) => epochs[at] ?? null,
    }
    return (await newestSegment(hosted as never, NO_TIER, 'c/t/0', tier.newStore()))!.ref.number
  }
  assert.deepEqual(
    [
      await adoptedBy(),
      await adoptedBy(0, 0, 5, 5, 6),
      await adoptedBy(0, 0, 3, 3),
      await adoptedBy(0, 0, 6, 6),
    ],
    [2, 2, 2, 1],
  )
})
