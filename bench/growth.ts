// What does a broker cost when it holds ten times as much, beside Apache Kafka? npm run bench -- growth [--only NAME] ...
//
// One broker and one partition. Each case fills them, measures, fills them to ten times the size, and measures again. The broker is
// killed before each measurement. Bytes that are read are those of the whole process; a fetch asks for 100 KB. Needs Linux, Java 25,
// Maven, and 25 GB of disk.

import { statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { table } from '../src/clients/cli/table.ts'
import { fetch as fetchApi } from '../src/shared/protocol/kafka/apis/fetch.ts'
import { LATEST, listOffsets } from '../src/shared/protocol/kafka/apis/list-offsets.ts'
import { errorNameOf } from '../src/shared/protocol/kafka/error-codes.ts'
import { encodeRequest } from '../src/shared/protocol/kafka/headers.ts'
import { Link } from '../test/harness/kafka/link.ts'
import { numberIn } from '../test/harness/proc.ts'
import { untilSteadily } from '../test/harness/until.ts'
import {
  addAborts,
  addGroups,
  addKeys,
  addMegabytes,
  addProducers,
  changeKeys,
  type Filler,
} from './lib/fillers.ts'
import { createTopic, type Target, withTargets } from './lib/kafka-targets.ts'
import { machineLine } from './lib/machine.ts'
import { isWritten } from './lib/one-by-one.ts'
import { benchOptions } from './lib/options.ts'
import { cellOf } from './lib/rows.ts'

type Case = { readonly size: number; readonly fill: Filler; readonly config?: readonly string[] }

const CASES: Readonly<Record<string, Case>> = {
  megabytes: { size: 1_000, fill: addMegabytes },
  segments: { size: 200, fill: addMegabytes, config: ['segment.bytes=1048576'] },
  keys: { size: 1_000_000, fill: addKeys, config: ['cleanup.policy=compact', 'segment.bytes=8388608'] },
  producers: { size: 20_000, fill: addProducers },
  aborts: { size: 5_000, fill: addAborts },
  groups: { size: 4_000, fill: addGroups },
}
/** Both look for work every 15 s. */
const QUIET_MS = 20_000
const HEADINGS = [
  'start ms',
  'first fetch KB',
  'search by time KB',
  'compaction',
  'checkpoint KB',
  'memory MiB',
]

const values = benchOptions('growth', 'What does a broker cost when it holds ten times as much?', {
  only: ['', `one of ${Object.keys(CASES).join(', ')}`],
})

const ioOf = ({ servers }: Target, name: string): number => numberIn(servers[0]!.pid, 'io', name)

/** Resolves when the broker has read and written next to nothing for a while. A compaction only reads while it learns keys. */
async function quiet(target: Target): Promise<void> {
  const moved = (): number => ioOf(target, 'rchar') + ioOf(target, 'wchar')
  for (let before = Number.NEGATIVE_INFINITY; moved() - before > 500_000; await pause(QUIET_MS))
    before = moved()
}

/** DMQ counts them. Kafka writes a record once, so all else is compaction. */
async function compactedBytes(target: Target, newBytes: number): Promise<number> {
  if (target.name !== 'DMQ') return ioOf(target, 'wchar') - newBytes
  const text = await (await fetch(`${target.servers[0]!.url}/metrics`)).text()
  return Number(/^dmq_compaction_written_bytes_total\S* (\S+)/m.exec(text)![1])
}

/** Returns the bytes that compaction writes for each new one, while as many records come as there are keys. */
async function compactionCost(target: Target, keys: number): Promise<number> {
  await quiet(target)
  const before = await compactedBytes(target, 0)
  let bytes = 0
  for (let round = 0; round < 2; round++) {
    bytes += await changeKeys(target, keys)
    await quiet(target)
  }
  return ((await compactedBytes(target, bytes)) - before) / bytes
}

async function offsetAt({ port, topic }: Target, timestamp: number): Promise<number> {
  using link = await Link.to(port)
  const topics = [{ name: topic, partitions: [{ timestamp }] }] as never
  const frame = encodeRequest(listOffsets, 2, { replicaId: -1, topics })
  return await untilSteadily('an offset', () =>
    link.ask(listOffsets, 2, frame, ({ topics: [found] }) =>
      found!.partitions[0]!.errorCode === 0 ? found!.partitions[0]!.offset : null,
    ),
  )
}

/** Reads committed records. Resolves with their bytes. */
async function fetchAt({ port, topic }: Target, fetchOffset: number): Promise<number> {
  using link = await Link.to(port)
  const topics = [{ name: topic, partitions: [{ fetchOffset, partitionMaxBytes: 100_000 }] }] as never
  const frame = encodeRequest(fetchApi, 11, { isolationLevel: 1, maxWaitMs: 0, maxBytes: 100_000, topics })
  return await link.ask(fetchApi, 11, frame, ({ topics: [found] }) => {
    const { errorCode, records } = found!.partitions[0]!
    if (errorCode !== 0) throw new Error(`${topic} at ${fetchOffset}: ${errorNameOf(errorCode)}`)
    return (records as Buffer[]).reduce((sum, { length }) => sum + length, 0)
  })
}

async function kilobytesRead(target: Target, work: () => Promise<unknown>): Promise<number> {
  const before = ioOf(target, 'rchar')
  await work()
  return (ioOf(target, 'rchar') - before) / 1_000
}

/** `time`: one at which records were written. Returns the figures of {@link HEADINGS}. */
async function measure(target: Target, time: number, compaction: number): Promise<number[]> {
  const server = target.servers[0]!
  const memory = numberIn(server.pid, 'status', 'VmRSS') / 1024
  await server.end('SIGKILL')
  const began = performance.now()
  server.start()
  await untilSteadily(
    'the broker takes a record',
    async () => (await isWritten(target.ports, 'bench')) || null,
  )
  const end = await offsetAt(target, LATEST)
  const startMs = performance.now() - began

  // The first requests of each kind load code.
  const other = { ...target, topic: 'bench' }
  await Promise.all([fetchAt(other, 0), offsetAt(other, 0)])
  const fetched = await kilobytesRead(target, () => fetchAt(target, Math.floor(0.7 * end)))
  const searched = await kilobytesRead(target, () => offsetAt(target, time))
  const checkpoint = join(target.folder, 'storage-101', 'records', 'checkpoint.a')
  const { size = Number.NaN } = statSync(checkpoint, { throwIfNoEntry: false }) ?? {}
  return [startMs, fetched, searched, compaction, size / 1_000, memory]
}

async function grow(target: Target, { size, fill, config = [] }: Case): Promise<number[][]> {
  await createTopic(
    target,
    { brokers: 1, partitions: 1 },
    Object.fromEntries(config.map(one => one.split('='))),
  )
  const figures: number[][] = []
  for (const [from, to] of [
    [0, size],
    [size, 10 * size],
  ] as const) {
    const began = Date.now()
    await fill(target, from, to)
    const middle = Math.round((began + Date.now()) / 2)
    figures.push(
      await measure(target, middle, fill === addKeys ? await compactionCost(target, to) : Number.NaN),
    )
  }
  // Its work in the background would hold up the next one.
  await target.servers[0]!.end('SIGKILL')
  return figures
}

console.log(machineLine())
for (const [name, one] of Object.entries(CASES).filter(([name]) => ['', name].includes(values.only)))
  await withTargets({ brokers: 1, partitions: 1 }, async targets => {
    const rows = []
    for (const target of targets.slice(0, 2)) {
      const [small, large] = (await grow({ ...target, topic: name }, one)) as [number[], number[]]
      const row = (what: unknown, figures: number[]) => [
        `${target.name}, ${what}`,
        ...figures.map(one => cellOf([one])),
      ]
      rows.push(
        row(one.size, small),
        row(10 * one.size, large),
        row(
          'ratio',
          large.map((figure, i) => figure / small[i]!),
        ),
      )
    }
    console.log(`\n${table([name, ...HEADINGS], rows)}`)
  })
