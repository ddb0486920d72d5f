import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decompressed } from '../../../../src/shared/protocol/kafka/compression.ts'
import { baseOffsetOf, stamp } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith, recordsIn, sealedBatch } from '../../../../src/shared/protocol/kafka/records.ts'
import type { PassFacts } from '../../../../src/storage-node/records/compaction/rewriter.ts'
import { RecordRewriter } from '../../../../src/storage-node/records/compaction/rewriter.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import type { Records } from '../../../../src/storage-node/records/records.ts'
import { Chance } from '../../../harness/chance.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { append, compressedBy, fill, newest, RULES, recordsOf, type Said, said } from './compacted.ts'
import { contentOf, durable, logOf, openRecords } from './store.ts'

async function turns(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await new Promise(resolve => setImmediate(resolve))
}

/** A rewriter that takes its time, as one in another thread does. */
class SlowRewriter extends RecordRewriter {
  readonly #chance: Chance

  constructor(chance: Chance) {
    super()
    this.#chance = chance
  }

  async #slowly<T>(work: () => Promise<T>): Promise<T> {
    await turns(this.#chance.between(0, 5))
    const result = await work()
    await turns(this.#chance.between(0, 5))
    return result
  }

  override begin(pass: PassFacts) {
    return this.#slowly(() => super.begin(pass))
  }
  override learn(batches: Parameters<RecordRewriter['learn']>[0]) {
    return this.#slowly(() => super.learn(batches))
  }
  override rewrite(batches: Parameters<RecordRewriter['learn']>[0]) {
    return this.#slowly(() => super.rewrite(batches))
  }
  override finish() {
    return this.#slowly(() => super.finish())
  }
}

/** A log that is compacted while records come, are cut off, and are deleted; beside it what it has to hold. */
class Busy {
  readonly #chance: Chance
  readonly #disk = new MemoryDisk()
  readonly #rewriter: SlowRewriter
  readonly #all: Said[] = []
  #committed = 0
  #records!: Records
  #failures!: unknown[]
  #log!: PartitionLog
  #compacting: Promise<unknown> = Promise.resolve()

  constructor(seed: number) {
    this.#chance = new Chance(seed)
    this.#rewriter = new SlowRewriter(this.#chance.fork())
  }

  async run(): Promise<void> {
    await this.#open()
    for (let step = 0; step < 60; step++) {
      await this.#step()
      if (this.#chance.happens(0.25)) await this.#check()
    }
    await this.#compacting
    await this.#check()
    await this.#close()
  }

  async #open(): Promise<void> {
    const { records, failures } = await openRecords(this.#disk)
    this.#records = records
    this.#failures = failures
    this.#log = records.logs[Symbol.iterator]().next().done ? records.create('t', 0) : logOf(records, 't')
    this.#log.limits = { segmentBytes: 1_500, segmentMs: Number.POSITIVE_INFINITY }
  }

  async #close(): Promise<void> {
    await durable(this.#log)
    await this.#records.close()
    await this.#compacting
    assert.deepEqual(this.#failures, [])
  }

  #step(): Promise<unknown> | undefined {
    const step = this.#chance.between(0, 9)
    if (step < 4) return this.#write()
    if (step === 4) return this.#commit()
    if (step === 5) return this.#cut()
    if (step === 6) return this.#delete()
    if (step === 7) this.#compact()
    else if (this.#chance.happens(0.8)) return turns(this.#chance.between(0, 30))
    else return this.#close().then(() => this.#open())
  }

  async #write(): Promise<void> {
    this.#log.beginEpoch(1)
    for (let left = this.#chance.between(1, 12); left > 0; left--) {
      const some = Array.from({ length: this.#chance.between(1, 3) }, () => ({
        key: `k${this.#chance.between(0, 5)}`,
        value: this.#chance.happens(0.2)
          ? null
          : `${this.#all.length}-${'x'.repeat(this.#chance.between(0, 300))}`,
      }))
      this.#log.append(said(some), 1)
      this.#all.push(...some)
    }
    if (this.#chance.happens(0.5)) await durable(this.#log)
  }

  async #commit(): Promise<void> {
    await durable(this.#log)
    this.#committed = this.#log.end
  }

  async #cut(): Promise<void> {
    await durable(this.#log)
    const starts = (await contentOf(this.#log))
      .map(batch => baseOffsetOf(batch))
      .filter(offset => offset >= this.#committed)
    await this.#records.truncate(this.#log, this.#chance.pick([...starts, this.#log.end]))
    this.#all.length = this.#log.end
  }

  async #delete(): Promise<void> {
    const { start } = this.#log
    if (this.#committed <= start) return
    const deleting = this.#records.deleteBefore(this.#log, this.#chance.between(start, this.#committed - 1))
    await (this.#chance.happens(0.5) ? deleting : turns(this.#chance.between(0, 5)))
  }

  #compact(): void {
    const deletedBefore = this.#chance.happens(0.5) ? 1_000_001 : 0
    const pause = () => turns(this.#chance.between(0, 3))
    const rules = { ...RULES, before: this.#committed, deletedBefore, pause, rewriter: this.#rewriter }
    this.#compacting = this.#records.rewrites.compact(this.#log, rules)
  }

  async #check(): Promise<void> {
    await durable(this.#log)
    const { start } = this.#log
    const left = (await recordsOf(this.#log)).filter(({ offset }) => offset >= start)
    for (const { offset, key, value } of left)
      assert.deepEqual([`${key}`, value && `${value}`], [this.#all[offset]!.key, this.#all[offset]!.value])
    assert.deepEqual(newest(left), newest(this.#all.slice(start)))
  }
}

test('a log that is compacted while it is written, cut, deleted from and closed lacks nothing', async () => {
  const first = Number(process.env.SEED ?? 1)
  for (let seed = first; seed < first + 100; seed++)
    await new Busy(seed).run().catch(error => {
      throw new Error(`seed ${seed}`, { cause: error })
    })
})

async function full() {
  const opened = await openRecords(new MemoryDisk())
  const log = opened.records.create('t', 0)
  await fill(log, 40)
  await opened.records.truncate(log, 40)
  return { ...opened, log }
}

test('the end of a log is cut off while it is compacted: the node goes on', async () => {
  const { records, failures, log } = await full()
  const rewriter = new RecordRewriter()
  rewriter.finish = async () => records.truncate(log, 39).then(() => [])
  await records.rewrites.compact(log, { ...RULES, before: 38, rewriter })
  assert.deepEqual(failures, [])
})

for (const what of ['old records go', 'the logs are closed'])
  test(`${what} before the rewriter has begun: nothing is compacted`, async () => {
    const { records, log } = await full()
    const rewriter = new RecordRewriter()
    let learnt = 0
    rewriter.learn = async () => ({ count: ++learnt, tombstones: null })
    rewriter.begin = async () => {
      await turns(1)
      if (what === 'old records go') log.truncator.startAt(9)
      else void records.close()
    }
    await records.rewrites.compact(log, { ...RULES, before: 40, rewriter })
    assert.equal((await recordsOf(log)).at(-1)!.offset, 39)
    assert.equal(learnt, 0)
  })

test('a record that claims an impossible time stays as it is', async () => {
  // Length, attributes, time (ten bytes), offset, key k, value v, no headers.
  const record = Buffer.from([34, 0, ...Array(9).fill(128), 126, 0, 2, 107, 2, 118, 0])
  const odd = sealedBatch(record, { first: 1, latest: 1, lastDelta: 0, count: 1, attributes: 0 })
  const { records, failures } = await openRecords(new MemoryDisk())
  const log = records.create('t', 0)
  await append(log, odd)
  await fill(log, 40)
  await records.truncate(log, 41)
  await records.rewrites.compact(log, { ...RULES, before: 41 })
  assert.deepEqual(failures, [])
  assert.deepEqual((await contentOf(log))[0], odd)
})

test('long headers count: batches stay small, and a deleted key stays deleted', async () => {
  const headers = [{ name: 'h', value: Buffer.alloc(100_000) }]
  const batches = Array.from({ length: 400 }, (_, i) => {
    const record = { key: Buffer.from(`${i}`), value: Buffer.from('x'), headers }
    const batch = compressedBy(1, batchWith([record], { timestamp: 1 }))
    stamp(batch, i, 1)
    return batch
  })
  const gone = said([{ key: '7', value: null }])
  stamp(gone, 400, 2)
  const rewriter = new RecordRewriter()
  const rewritten = async (old: readonly Uint8Array[], outlived: number): Promise<Buffer[]> => {
    const all = old.map(bytes => ({ bytes, isAborted: false, keepsHeader: false }))
    await rewriter.begin({ dirty: { from: 0, to: 401 }, outlived, keyBytes: 100_000, unreadable: Infinity })
    await rewriter.learn(all)
    return [...(await rewriter.rewrite(all)), ...(await rewriter.finish())] as Buffer[]
  }

  const left = await rewritten(await rewritten([...(await rewritten(batches, 0)), gone], 0), 401)
  const opened = await Promise.all(left.map(decompressed))
  assert.ok(opened.every(batch => batch.length < 1_000_000))
  const keys = opened.flatMap(recordsIn).map(({ key }) => `${key}`)
  assert.deepEqual([keys.length, keys.includes('7')], [399, false])
})
