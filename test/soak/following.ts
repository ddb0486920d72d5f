import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DirectoryStore } from '../../src/clients/copy/folder/directory-store.ts'
import { FolderSource } from '../../src/clients/copy/folder/folder-source.ts'
import { nodeAsyncDisk } from '../../src/shared/io/node-async-disk.ts'
import { nodeClock } from '../../src/shared/io/node-clock.ts'
import { lastOffsetOf } from '../../src/shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../src/shared/protocol/kafka/records.ts'
import type { Cluster } from '../harness/cluster.ts'
import { startCopy } from '../harness/copying.ts'
import { readAll } from '../harness/kafka/read-all.ts'
import { kafkaPort } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'
import { serversOf } from './copiers.ts'
import { leaderOf, partitionsOf } from './partitions.ts'

const STANDBY = 'standby'
const READ_BYTES = 2 ** 20
/** Shorter than most faults, so that the commands have to outlast their own timeout. */
const TIMEOUT = '3s'

type Command = ReturnType<typeof startCopy> & {
  readonly name: string
  readonly read: () => Promise<number[]>
}

/** Two `dmq copy --follow` of one topic: into a folder, and into the same cluster, where every fault strikes both ends. */
export class Following {
  readonly #folder = mkdtempSync(join(tmpdir(), 'dmq-soak-copy-'))
  readonly #commands: readonly Command[]

  /** What each command has told so far. */
  readonly #told = new Map<string, string>()

  static async start(cluster: Cluster, topic: string): Promise<Following> {
    return new Following(cluster, topic, await serversOf(cluster))
  }

  private constructor(cluster: Cluster, topic: string, servers: string) {
    const line = `--from kafka://${servers} --topic ${topic} --follow --timeout ${TIMEOUT}`
    const urls = cluster.metadata.map(({ url }) => url)
    this.#commands = [
      {
        ...startCopy(`${line} --to ${this.#folder}`),
        name: 'the backup',
        read: () => numbersInBackup(this.#folder),
      },
      {
        ...startCopy(`${line} --to ${urls} --rename ${topic}=${STANDBY} --without-groups`),
        name: 'the standby',
        read: () => numbersInTopic(cluster, STANDBY),
      },
    ]
    for (const { name, child } of this.#commands)
      child.stderr!.on('data', text => this.#told.set(name, (this.#told.get(name) ?? '') + text))
  }

  /** Waits until both copies have these committed numbers and no others, and ends the commands. Returns what is wrong. */
  async finish(numbers: readonly number[]): Promise<string[]> {
    const sorted = (all: readonly number[]): string => Float64Array.from(all).sort().join()
    const expected = sorted(numbers)
    const violations: string[] = []
    for (const { name, child, ended, read } of this.#commands) {
      let found: number[] = []
      const hasEnded = (): boolean => child.exitCode !== null || child.signalCode !== null
      await until(`${name} has caught up`, async () => {
        found = await read()
        return hasEnded() || (found.length >= numbers.length && !this.#hasOutage(name))
      }).catch(() => {})
      if (sorted(found) !== expected)
        violations.push(
          `${name} has ${found.length} records, which are not the ${numbers.length} of its source`,
        )
      if (hasEnded()) violations.push(`--follow into ${name} has ended by itself`)
      child.kill('SIGTERM')
      const { code, err } = await ended
      if (code !== 0) violations.push(`--follow into ${name} has exited with ${code}: ${err.slice(-1_000)}`)
    }
    return violations
  }

  /** Groups are tried every ten seconds, so their outage may outlast that of the records. */
  #hasOutage(name: string): boolean {
    const count = (text: string): number => (this.#told.get(name) ?? '').split(text).length
    return count('It goes on trying') > count('this is over')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#commands) child.kill('SIGKILL')
    await Promise.all(this.#commands.map(({ ended }) => ended))
    rmSync(this.#folder, { recursive: true })
  }
}

async function numbersInTopic(cluster: Cluster, topic: string): Promise<number[]> {
  const all = (await partitionsOf(cluster, topic)).map(async ({ id }) =>
    readAll(await kafkaPort(cluster, await leaderOf(cluster, topic, id)), topic, id),
  )
  return (await Promise.all(all)).flat()
}

async function numbersInBackup(folder: string): Promise<number[]> {
  const backup = await FolderSource.open(new DirectoryStore(nodeAsyncDisk, folder, nodeClock))
  const numbers: number[] = []
  for (const { name: topic, origin, partitions } of (await backup.topics(() => true, [])).topics)
    for (const [partition, { start, end }] of partitions.entries())
      for (let offset = start; offset < end;) {
        const [read] = await backup.read([{ topic, partition, offset, epoch: -1, origin }], READ_BYTES)
        if (read?.kind !== 'batches') throw new Error(`${topic}-${partition}: ${JSON.stringify(read)}`)
        for (const { value } of read.batches.flatMap(recordsIn)) numbers.push(Number(value))
        offset = lastOffsetOf(read.batches.at(-1)!) + 1
      }
  return numbers
}
