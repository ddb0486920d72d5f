import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import * as present from '../../packages/dmq-queue/src/index.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'

/** Starts one node after the other with the present program, and kills every third for that. `goesOn` waits for the load in between. */
export async function restartEach(cluster: Cluster, goesOn: () => Promise<void>): Promise<void> {
  const isSafe = async (): Promise<void> => {
    await goesOn()
    await cluster.dmq('wait', 'safe-to-roll', '--timeout', '2m')
  }
  for (const [i, node] of cluster.metadata.flatMap((one, i) => [cluster.storage[i]!, one]).entries()) {
    await isSafe()
    await node.end(i % 3 === 2 ? 'SIGKILL' : 'SIGTERM')
    node.start()
    await cluster.ready()
  }
  await isSafe()
}

/**
 * Upgrades a cluster node by node, while records are written and schemas are registered. A program of the older release goes on with its
 * queues, although it should have been stopped.
 */
export async function upgradeUnderLoad(program: string): Promise<void> {
  await using cluster = await (await Cluster.prepare({ metadata: 3, storage: 3 })).startAll(program)
  const released: typeof present = await import(
    join(dirname(program), '..', 'src/clients/queue-library/index.ts')
  )
  const urls = cluster.storage.map(({ url }) => url)
  const older = released.connect({ urls, timeoutMs: 150_000 })
  await using newer = present.connect({ urls, timeoutMs: 150_000 })
  await older.createQueue('events', { partitions: 3 })
  const [written, schemaIds] = [[] as string[], new Map<number, number>()]
  let isOver = false
  const writing = (async () => {
    const events = newer.queue<string>('events', { topic: 'events' })
    for (let n = 0; !isOver; n++) {
      await events.publish(`${n}`, { key: `${n % 7}` })
      written.push(`${n}`)
    }
  })()

  const [sent, refused, handled] = [[] as string[], [] as string[], new Set<string>()]
  const kinds = { plain: {}, tracked: { track: true }, direct: { direct: true } } as const
  const sending = Object.entries(kinds).map(async ([name, kind]) => {
    const queue = await older.createQueue<string>(name, {
      ...kind,
      partitions: 3,
      attempts: 100,
      lockMs: 5_000,
    })
    queue.work(({ value }) => void handled.add(value), { concurrency: 4, onError: () => {} })
    for (let n = 0; !isOver; n++) {
      const value = `${name} ${n}`
      await queue.send(value, n % 5 === 0 ? { delayMs: 200 } : { key: `${n % 7}` }).then(
        () => sent.push(value),
        error => error.mayBeStored || refused.push(value),
      )
      const before = written.length
      await until('more is written', async () => isOver || written.length > before)
    }
  })
  await until('each queue has run jobs', async () =>
    Object.keys(kinds).every(name => handled.has(`${name} 9`)),
  )

  const schemaOf = (n: number) => JSON.stringify({ type: 'record', name: `R${n}`, fields: [] })
  const registering = (async () => {
    for (let n = 0, attempt = 0; !isOver; n++) {
      const id = await until(`schema ${n} is registered`, async () => {
        const { body } = await ask('POST', `${urls[attempt++ % 3]}/subjects/s${n}/versions`, {
          schema: schemaOf(n),
        })
        return body?.id
      })
      schemaIds.set(n, id)
      const before = written.length
      await until('more is written', async () => isOver || written.length > before)
    }
  })()

  const goesOn = async (): Promise<void> => {
    const before = [written.length, schemaIds.size]
    await until(
      'all work goes on',
      async () => written.length > before[0]! + 40 && schemaIds.size > before[1]! + 2,
    )
  }
  await restartEach(cluster, goesOn)
  await cluster.dmq('features', 'upgrade', '--yes', '--timeout', '2m')
  const before = sent.length
  await until('each queue takes jobs again', async () =>
    Object.keys(kinds).every(name => sent.slice(before).some(value => value.startsWith(name))),
  )
  isOver = true
  await Promise.all([writing, ...sending, registering])
  await older.close()
  for (const name of Object.keys(kinds))
    newer.queue<string>(name).work(({ value }) => void handled.add(value), { concurrency: 16 })
  await until(
    () => `these jobs have run: ${sent.filter(value => !handled.has(value))}`,
    async () => sent.every(value => handled.has(value)),
  )
  assert.deepEqual([refused.length > 0, refused.filter(value => handled.has(value))], [true, []])

  const lines = (await cluster.dmq('consume', 'events', '--json', '--timeout', '2m')).trimEnd().split('\n')
  assert.deepEqual(lines.map(line => JSON.parse(JSON.parse(line).value)).sort(), written.sort())
  assert.equal(new Set(schemaIds.values()).size, schemaIds.size)
  for (const [n, id] of schemaIds)
    assert.equal(JSON.parse((await ask('GET', `${urls[0]}/schemas/ids/${id}`)).body.schema).name, `R${n}`)
  for (const node of cluster.all)
    assert.doesNotMatch(node.output, /"event":"(stranger\.refused|\w+\.diverged)"/)
}
