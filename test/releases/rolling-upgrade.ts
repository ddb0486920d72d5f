import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import * as present from '../../src/clients/queue-library/index.ts'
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

/** Upgrades a cluster node by node, while programs of both releases send jobs, run them, and register schemas. */
export async function upgradeUnderLoad(program: string): Promise<void> {
  await using cluster = await (await Cluster.prepare({ metadata: 3, storage: 3 })).startAll(program)
  await cluster.dmq('queue', 'create', 'mails', '--partitions', '3', '--attempts', '20', '--timeout', '2m')
  const released: typeof present = await import(
    join(dirname(program), '..', 'src/clients/queue-library/index.ts')
  )
  const urls = cluster.storage.map(({ url }) => url)
  const connections = [released, present].map(({ connect }) => connect({ urls, timeoutMs: 150_000 }))

  const [sent, handled, schemaIds] = [[] as string[], new Set<string>(), new Map<number, number>()]
  let isOver = false
  const sending = connections.map(async (connection, sender) => {
    const queue = connection.queue<string>('mails')
    queue.work(({ value }) => void handled.add(value), { concurrency: 4, onError: () => {} })
    for (let n = 0; !isOver; n++) {
      const value = `${n % 5 === 0 ? 'later' : 'now'} ${sender} ${n}`
      await queue.send(value, n % 5 === 0 ? { delayMs: 200 } : { key: `${n % 7}` })
      sent.push(value)
      if (n % 10 === 9) await until('the workers keep up', async () => handled.has(value))
    }
  })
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
      const before = sent.length
      await until('more jobs are sent', async () => isOver || sent.length > before)
    }
  })()

  const goesOn = async (): Promise<void> => {
    const before = [sent.length, schemaIds.size]
    await until(
      'all work goes on',
      async () => sent.length > before[0]! + 40 && schemaIds.size > before[1]! + 2,
    )
  }
  await restartEach(cluster, goesOn)
  await cluster.dmq('features', 'upgrade', '--timeout', '2m')
  await goesOn()
  isOver = true
  await Promise.all([...sending, registering])
  await until('every job has run', async () => sent.every(value => handled.has(value)))
  await Promise.all(connections.map(connection => connection.close()))

  const lines = (await cluster.dmq('consume', 'mails', '--json', '--timeout', '2m')).trimEnd().split('\n')
  const stored: string[] = lines.map(line => JSON.parse(JSON.parse(line).value))
  // A scheduled job may come twice if its leader is killed.
  const atOnce = (values: string[]) => values.filter(value => value.startsWith('now')).sort()
  assert.deepEqual(atOnce(stored), atOnce(sent))
  assert.equal(new Set(schemaIds.values()).size, schemaIds.size)
  for (const [n, id] of schemaIds)
    assert.equal(JSON.parse((await ask('GET', `${urls[0]}/schemas/ids/${id}`)).body.schema).name, `R${n}`)
  for (const node of cluster.all)
    assert.doesNotMatch(node.output, /"event":"(stranger\.refused|\w+\.diverged)"/)
}
