import { execFile } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { diskSpace } from '../../src/shared/io/disk-space.ts'
import { numberIn } from '../../test/harness/proc.ts'
import { cpuOf, type Target } from './kafka-targets.ts'
import { ticksIn } from './machine.ts'
import type { Figures } from './rows.ts'

/** Java is warm when its compiler takes less than this share of the processor time. */
const JIT_SHARE_MAX = 0.06
/** The compiler works in bursts, so it must stay below that share for this many measurements in a row. */
const CALM_ROUNDS = 3
/** V8's compiler cannot be told from its collector, so every cluster first works for this time. */
const FIRST_WARMING_MS = 6_000
/** The option that limits the wait for Java. */
export const WARMING = [120, 'seconds for which Kafka is warmed up for a table, at most'] as const
/** One measurement can write this much, and Kafka fills a disk to its last byte. */
const FREE_BYTES_MIN = 12e9

const CLIENT_PERCENT_MIN = 5

const warmed = new WeakSet<Target['servers']>()

/** What a measurement has cost. */
export type Cost = {
  readonly seconds: number
  /** From the end of the work until the page cache is written out. */
  readonly flushSeconds: number
  readonly serverUs: number
  readonly diskBytes: number
}

/** Microseconds that the threads of Java's compiler have used so far. */
function jitOf({ servers }: Target): number {
  const stats = servers.flatMap(({ pid }) =>
    readdirSync(`/proc/${pid}/task`).map(thread => {
      try {
        return readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8')
      } catch {
        return ''
      }
    }),
  )
  return (
    10_000 * stats.filter(stat => /\(C[12] Compiler/.test(stat)).reduce((sum, stat) => sum + ticksIn(stat), 0)
  )
}

/** Bytes that its brokers have had written to the disk, now or later. */
function diskBytesOf({ servers }: Target): number {
  return servers.reduce((sum, { pid }) => sum + numberIn(pid, 'io', 'write_bytes'), 0)
}

/**
 * Runs `work` on each target until it is warm, and then on all in turns. Returns the figures of each round, with the share of Java's compiler in
 * the brokers' processor time, and the client's time: beside theirs, and for one unit of the first figure, which is a rate.
 */
export async function inWarmTurns<T>(
  targets: readonly Target[],
  { rounds, warming = WARMING[0] }: { readonly rounds: number; readonly warming?: number },
  work: (target: Target) => Promise<T>,
  figuresOf: (result: T, cost: Cost) => Figures,
): Promise<Figures[][]> {
  async function measure(target: Target): Promise<Figures> {
    if (diskSpace(target.folder).diskBytesFree < FREE_BYTES_MIN)
      throw new Error('less than 12 GB of the disk are left: free some, or lower --seconds or --rounds')
    const before = {
      at: performance.now(),
      server: cpuOf(target),
      jit: jitOf(target),
      disk: diskBytesOf(target),
      client: process.cpuUsage(),
    }
    const result = await work(target)
    const [ended, serverUs, jitUs] = [
      performance.now(),
      cpuOf(target) - before.server,
      jitOf(target) - before.jit,
    ]
    // Kafka leaves its records in the page cache. The next round must not share the disk with them.
    await promisify(execFile)('sync')
    const cost = {
      seconds: (ended - before.at) / 1_000,
      flushSeconds: (performance.now() - ended) / 1_000,
      serverUs,
      diskBytes: diskBytesOf(target) - before.disk,
    }
    const { user, system } = process.cpuUsage(before.client)
    const percent = (us: number): number => (100 * us) / cost.serverUs
    const figures = figuresOf(result, cost)
    const units = Object.values(figures)[0]! * cost.seconds
    return {
      ...figures,
      MiB: Math.max(...target.servers.map(({ pid }) => numberIn(pid, 'status', 'VmRSS'))) / 1_024,
      'JIT %': percent(jitUs),
      'client %': percent(user + system),
      // A client in another process is not measured here.
      'client µs': percent(user + system) < CLIENT_PERCENT_MIN ? Number.NaN : (user + system) / units,
    }
  }

  for (const target of targets) {
    const [began, msMin] = [performance.now(), warmed.has(target.servers) ? 0 : FIRST_WARMING_MS]
    warmed.add(target.servers)
    const isJava = jitOf(target) > 0
    const calmMin = isJava ? CALM_ROUNDS : 1
    for (let [isWarm, calm] = [false, 0]; !isWarm;) {
      calm = (await measure(target))['JIT %']! > 100 * JIT_SHARE_MAX ? 0 : calm + 1
      isWarm = performance.now() - began >= (calm < calmMin ? 1_000 * warming : msMin)
    }
  }
  const runs = targets.map((): Figures[] => [])
  for (let round = 0; round < rounds; round++)
    for (const [i, target] of targets.entries()) runs[i]!.push(await measure(target))
  return runs
}
