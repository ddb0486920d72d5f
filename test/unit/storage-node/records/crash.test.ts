import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { AsyncDisk, AsyncFile } from '../../../../src/shared/io/async-disk.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import type { RecordsOptions } from '../../../../src/storage-node/records/records-parts.ts'
import { seeded } from '../../../harness/chance.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { type Fault, failOnce, MemoryDisk, outages } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { contentOf, durable, openRecords, openRecordsOn, SMALL } from './store.ts'

/**
 * Runs short histories, and stops the machine after every change of the disk. Then opens the disks that a power failure could leave:
 * every batch that was reported as durable must be there, and any further batches must be the appended ones, in their order.
 */

/** Batches of some logs, appended together. */
type Round = readonly { readonly log: string; readonly bytes: number }[]
type Ledger = Map<string, { readonly batches: Buffer[]; durable: number }>
type Moment = { readonly disk: MemoryDisk; readonly ledger: Ledger }

const OUTAGES_MAX = 24
/** A log with 900 bytes in a round goes past the journal, and segments get indexes. */
const PLACING = {
  ...SMALL,
  placedBytesMin: 900,
  indexIntervalBytes: 500,
  unstoredBytesMax: 1,
  changesBytesMin: 500,
}

class History {
  readonly disk: MemoryDisk
  readonly ledger: Ledger = new Map()
  readonly moments: Moment[] = []

  constructor(disk: MemoryDisk) {
    this.disk = disk
    disk.changed = () => this.moments.push({ disk: disk.killed(), ledger: structuredClone(this.ledger) })
  }

  async run(
    rounds: readonly Round[],
    disk = asyncDisk(this.disk),
    options: RecordsOptions = SMALL,
  ): Promise<void> {
    const { records } = await openRecordsOn(disk, options)
    const logs = new Map<string, PartitionLog>()
    for (const round of rounds) {
      for (const { log: name, bytes } of round) {
        const log = logs.get(name) ?? records.create(name, 0)
        logs.set(name, log)
        this.#append(name, log, bytes)
      }
      await Promise.all(Array.from(logs.values(), durable))
    }
    await records.close()
  }

  #append(name: string, log: PartitionLog, bytes: number): void {
    const known = this.ledger.get(name) ?? { batches: [], durable: 0 }
    this.ledger.set(name, known)
    log.beginEpoch(1)
    const batch = batchOf({ payload: `${known.batches.length}`.padStart(bytes, '.') })
    log.append(batch, 1)
    known.batches.push(Buffer.from(batch))
    log.onDurable = () => {
      known.durable = log.durableEnd
    }
  }
}

/** Checks the content after a restart, and returns it. From then on, no failure may change it. */
async function check(disk: MemoryDisk, ledger: Ledger, when: string): Promise<Ledger> {
  const { records, damage } = await openRecords(disk)
  assert.deepEqual(damage, [], when)
  const found: Ledger = new Map()
  for (const log of records.logs) found.set(log.topicId, { batches: await contentOf(log), durable: log.end })

  for (const [name, { batches, durable: least }] of ledger) {
    const content = found.get(name)?.batches ?? []
    assert.ok(
      content.length >= least,
      `${when}: ${name} has ${content.length} batches, ${least} were durable`,
    )
    for (const [i, batch] of content.entries())
      assert.ok(Buffer.from(batch).equals(Buffer.from(batches[i]!)), `${when}: batch ${i} of ${name}`)
  }

  return found
}

/** Makes the power fail again during the recovery from the first failure. */
async function failWhileRecovering(
  disk: MemoryDisk,
  ledger: Ledger,
  when: string,
  random: () => number,
): Promise<void> {
  const moments: MemoryDisk[] = []
  disk.changed = () => moments.push(disk.killed())
  const found = await check(disk, ledger, when)
  for (const moment of moments) {
    await check(moment.killed(), ledger, `${when}, killed while recovering`)
    for (const left of outages(moment, 4, random))
      await check(left, ledger, `${when}, failed while recovering`)
  }
  for (const left of outages(disk, 4, random)) await check(left, found, `${when}, recovered, failed again`)
}

async function explore(rounds: readonly Round[], options: RecordsOptions): Promise<number> {
  const random = seeded(1)
  const history = new History(new MemoryDisk())
  await history.run(rounds, undefined, options)

  let explored = 0
  for (const [number, { disk, ledger }] of history.moments.entries()) {
    await check(disk.killed(), ledger, `moment ${number}, killed`)
    for (const left of outages(disk, OUTAGES_MAX, random)) {
      const when = `moment ${number}, outage ${explored++}`
      if (explored % 12 === 0) await failWhileRecovering(left, ledger, when, random)
      else await check(left, ledger, when)
    }
  }

  return explored
}

const one = (log: string, bytes = 100): Round => [{ log, bytes }]
const busy = (log: string, batches: number): Round => Array(batches).fill({ log, bytes: 200 })

const LONG_HISTORY: readonly Round[] = Array.from({ length: 9 }, (_, i) => [
  { log: 'a', bytes: 1_100 },
  { log: i % 2 === 0 ? 'b' : 'c', bytes: 600 },
])

const HISTORIES: Readonly<Record<string, readonly Round[]>> = {
  'one log': [one('a'), one('a'), one('a', 900)],
  'several logs in a round': [
    [
      { log: 'a', bytes: 300 },
      { log: 'b', bytes: 700 },
      { log: 'a', bytes: 40 },
    ],
    one('b'),
    [
      { log: 'c', bytes: 1_300 },
      { log: 'a', bytes: 10 },
    ],
  ],
  'parts of the journal and segments that follow each other': LONG_HISTORY,
  'files of the journal that are used again': Array.from({ length: 18 }, () => one('a', 800)),
  'logs that are busy in some rounds, with small batches': [
    [...busy('a', 5), ...one('b'), ...busy('c', 4)],
    [...one('a'), ...busy('b', 9)],
    [...busy('a', 12), ...busy('c', 2)],
    one('c'),
  ],
  'a batch that is larger than all others': [one('a'), one('a', 9_000), one('b')],
}

for (const [name, rounds] of Object.entries(HISTORIES)) {
  test(`power fails or the process is killed at any moment: ${name}`, async t => {
    t.diagnostic(`${await explore(rounds, SMALL)} outages`)
  })
  test(`the same with busy logs past the journal: ${name}`, async t => {
    t.diagnostic(`${await explore(rounds, PLACING)} outages`)
  })
}

/** Turns of the event loop for which a call hangs. That is enough for all other work of a history that does not need its result. */
const HANGING_TURNS = 200

/** Returns a disk whose nth write or sync hangs. `hung` is called before it goes on. */
function hangingAt(disk: AsyncDisk, nth: number, hung: () => void): AsyncDisk {
  let calls = 0
  const late = async (call: () => Promise<void>): Promise<void> => {
    if (++calls === nth) {
      for (let i = 0; i < HANGING_TURNS; i++) await nextTurn()
      hung()
    }
    return call()
  }

  const lateFile = (file: AsyncFile): AsyncFile => ({
    ...file,
    write: (bytes, position) => late(() => file.write(bytes, position)),
    writeDurably: (bytes, position) => late(() => file.writeDurably(bytes, position)),
    sync: () => late(() => file.sync()),
  })
  return {
    ...disk,
    open: async (path, mode) => lateFile(await disk.open(path, mode)),
    replaceFile: (path, bytes) => late(() => disk.replaceFile(path, bytes)),
    syncFolder: path => late(() => disk.syncFolder(path)),
  }
}

test('any write or sync hangs while other work goes on, and power fails meanwhile or later: nothing durable is missing', async () => {
  const random = seeded(1)
  for (let nth = 1; ; nth++) {
    const history = new History(new MemoryDisk())
    const moments: Moment[] = []
    const keep = () => moments.push({ disk: history.disk.killed(), ledger: structuredClone(history.ledger) })
    await history.run(LONG_HISTORY, hangingAt(asyncDisk(history.disk), nth, keep))
    if (moments.length === 0) return assert.ok(nth > 30)

    keep()
    for (const { disk, ledger } of moments)
      for (const left of outages(disk, 8, random)) await check(left, ledger, `call ${nth} hangs`)
  }
})

test('an operation of the disk fails at any point, and the process starts again: nothing durable is missing', async t => {
  let failures = 0
  const kinds = ['create', 'write', 'sync', 'rename', 'syncFolder', 'remove']
  for (const [kind, options] of kinds.flatMap(one => [[one, SMALL] as const, [one, PLACING] as const])) {
    for (let nth = 1; ; nth++) {
      const hasFailed = await runFailing(
        failOnce(kind, nth, 'EIO', nth % 3 === 0 ? 600 : 0),
        `${kind} ${nth}`,
        options,
      )
      if (!hasFailed) break
      failures += 1
    }
  }
  t.diagnostic(`${failures} failures`)
  assert.ok(failures > 30)
})

/** Returns false if the history ended before the operation that was to fail. */
async function runFailing(fault: Fault, when: string, options: RecordsOptions): Promise<boolean> {
  const disk = new MemoryDisk()
  disk.fault = fault
  const ledger: Ledger = new Map([['a', { batches: [], durable: 0 }]])
  const known = ledger.get('a')!
  let hasFailed = false

  try {
    const { records, failures } = await openRecords(disk, options)
    const log = records.create('a', 0)
    log.onDurable = () => {
      known.durable = log.durableEnd
    }
    for (let i = 0; i < 12 && failures.length === 0; i++) {
      log.beginEpoch(1)
      const batch = batchOf({ payload: `${i}`.padStart(900, '.') })
      log.append(batch, 1)
      known.batches.push(Buffer.from(batch))
      while (log.durableEnd < log.end && failures.length === 0)
        await new Promise(resolve => setImmediate(resolve))
    }
    await records.close()
    hasFailed = failures.length > 0
  } catch (error) {
    hasFailed = (error as NodeJS.ErrnoException).code === 'EIO'
    assert.ok(hasFailed, `${when}: ${(error as Error).stack}`)
  }

  await check(disk.killed(), ledger, when)
  for (const left of outages(disk, 8, seeded(1))) await check(left, ledger, `${when}, and the power too`)
  return hasFailed
}
