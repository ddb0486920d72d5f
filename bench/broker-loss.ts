// How long until all brokers know the new leaders after a storage node was killed? npm run bench -- broker-loss [--runs N]
//
// Three metadata and three storage nodes with default settings. One storage node leads all partitions of a topic, 100 or
// 10,000, and is killed (SIGKILL). The time runs from the kill until both other storage nodes name new leaders in their
// answers.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Listening } from '../test/harness/server-process.ts'
import { until } from '../test/harness/until.ts'
import { machineLine } from './lib/machine.ts'
import { benchOptions } from './lib/options.ts'
import { request, startDmq } from './lib/servers.ts'
import { median } from './lib/stats.ts'

const values = benchOptions(
  'broker-loss',
  'How long until everybody knows the new leaders of a storage node that was killed?',
  {
    runs: [20, 'kills for each size'],
    sizes: [[100, 10_000], 'partitions that the victim leads'],
  },
)
const folder = join('.dmq', `bench-${process.pid}`)
const BROKERS = [101, 102, 103]
const METADATA = '/api/v1/metadata'

console.log(machineLine())
const { group, storage } = await startDmq(join(folder, 'dmq'), { storage: BROKERS.length })
const [victim, others] = [storage[0]!, storage.slice(1)]

/** Sends a request to the controller. */
async function send(method: string, path: string, body?: unknown): Promise<any> {
  const { port } = await group.leader()
  const answer = await request(method, `http://127.0.0.1:${port}${METADATA}${path}`, body)
  if (answer.status >= 300 || answer.status === 0)
    throw new Error(`${method} ${path}: ${answer.status} ${JSON.stringify(answer.body)}`)
  return answer.body
}

async function leaderSeenBy({ port }: Listening, topic: string, partition: number): Promise<number | null> {
  const { status, body } = await request(
    'GET',
    `http://127.0.0.1:${port}/api/v1/storage/partitions/${topic}/${partition}`,
  )
  return status === 200 ? (body.leader as number | null) : null
}

/** Kills the broker that leads everything. `entries`: log entries between the two versions; all of them come from its loss. */
async function lose(topic: string, partitions: number): Promise<{ ms: number; entries: number }> {
  const before = (await send('GET', '/controller').then(() => send('GET', '/brokers/101'))) as {
    leaders: number
  }
  if (before.leaders !== partitions) throw new Error(`broker 101 leads ${before.leaders} of ${partitions}`)

  const version = await versionNow()
  const begun = performance.now()
  const over = victim.end('SIGKILL')
  const seen = async (member: Listening): Promise<number> => {
    for (;;) {
      const leader = await leaderSeenBy(member, topic, partitions - 1)
      if (leader !== null && leader !== 101) return performance.now() - begun
    }
  }

  const times = await Promise.all(others.map(seen))
  await over
  return { ms: Math.max(...times), entries: (await versionNow()) - version }
}

async function versionNow(): Promise<number> {
  return ((await send('GET', '/brokers?limit=1')) as { version: number }).version
}

/** Starts the broker again. Waits until it is in all ISRs, and makes it lead everything again. */
async function restore(topic: string, partitions: number): Promise<void> {
  victim.start()
  await until('all replicas are in sync', async () => {
    const { body } = await request(
      'GET',
      `http://127.0.0.1:${(await group.leader()).port}${METADATA}/topics/${topic}`,
    )
    const all = body?.partitions as { isr: number[] }[] | undefined
    return all?.every(({ isr }) => isr.length === BROKERS.length) ? true : null
  })
  await send('POST', '/elections', { type: 'PREFERRED' })
  await until('it leads', async () =>
    (await send('GET', '/brokers/101')).leaders === partitions ? true : null,
  )
}

try {
  await until('all brokers are ONLINE', async () => {
    const answer = await request('GET', `http://127.0.0.1:${(await group.leader()).port}${METADATA}/brokers`)
    const online = (answer.body?.brokers ?? []).filter(
      ({ status }: { status: string }) => status === 'ONLINE',
    )
    return online.length === BROKERS.length ? true : null
  })
  console.log('\n| led | runs | median ms | worst ms | log entries |\n|---|---|---|---|---|')
  for (const partitions of values.sizes) {
    const topic = `led-${partitions}`
    const assignments = Array.from({ length: partitions }, () => BROKERS)
    await send('POST', '/topics', { topicName: topic, assignments })
    const losses: { ms: number; entries: number }[] = []
    for (let run = 0; run < values.runs; run++) {
      losses.push(await lose(topic, partitions))
      await restore(topic, partitions)
    }
    const times = losses.map(({ ms }) => ms)
    const entries = [...new Set(losses.map(loss => loss.entries))].join(', ')
    console.log(
      `| ${partitions} | ${times.length} | ${median(times).toFixed(0)} | ${Math.max(...times).toFixed(0)} | ${entries} |`,
    )
    await send('DELETE', `/topics/${topic}`)
  }
  console.log('\ngoal: under 500 ms median; the entry is under 200 B (a test measures it)')
} finally {
  await Promise.all(storage.map(member => member.end('SIGKILL')))
  await group.stop()
  rmSync(folder, { recursive: true, force: true })
}
