// The way of a team that has flows and keys on 0.7: it upgrades its nodes, then the cluster's level, and then its libraries.

import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { FlowProducer, Worker } from 'bullmq'
import { Cluster } from '../../harness/cluster.ts'
import { installed } from '../../harness/old-release.ts'
import { storedStatus } from '../../harness/statuses.ts'
import { until } from '../../harness/until.ts'
import * as backend from '../../src/clients/bullmq-backend/index.ts'
import * as library from '../../src/clients/queue-library/index.ts'
import { restartEach } from './rolling-upgrade.ts'

const { program, skip } = installed('a637107')
const QUEUES = { reports: [], pages: [], videos: [], hooks: ['--fair', '--order', 'key'], payouts: [] }
const KEYS = 4
const PATIENCE_MS = 150_000

type Connection = ReturnType<typeof library.connect>

/** All that senders and handlers have seen. A job's value is its id, and that of a child begins with its parent's. */
class Seen {
  readonly sent = { reports: [] as string[], videos: [] as string[], hooks: [] as string[] }
  readonly succeeded = new Set<string>()
  readonly breaches: string[] = []
  readonly #runIds = new Map<string, string | undefined>()

  /** `after`: the jobs that must have succeeded first. */
  handle(id: string, runId: string | undefined, after: readonly string[]): string {
    const isFirst = !this.#runIds.has(id)
    if (!isFirst && this.#runIds.get(id) !== runId) this.breaches.push(`${id} has got another runId`)
    this.#runIds.set(id, runId)
    for (const other of after)
      if (!this.succeeded.has(other)) this.breaches.push(`${id} has begun before ${other} has succeeded`)
    if (isFirst && /3(\.b)?$/.test(id)) throw new Error('its first attempt fails')
    this.succeeded.add(id)
    return `did ${id}`
  }
}

const childrenOf = (id: string): string[] => (id.includes('.') ? [] : [`${id}.a`, `${id}.b`])

function earlierOfKey(id: string): string[] {
  const number = Number(id.split('-')[1]) - KEYS
  return number < 0 ? [] : [`hooks-${number}`]
}

/** Sends and runs jobs with the libraries of one release, until the result is called. */
function startLoad(seen: Seen, dmq: Connection, factory: ReturnType<typeof backend.dmqBackend>) {
  const quietly = { concurrency: 4, onError: () => {} }
  for (const name of ['reports', 'pages', 'hooks'])
    dmq
      .queue<string>(name)
      .work(
        ({ value, runId }) =>
          seen.handle(value, runId, (name === 'hooks' ? earlierOfKey : childrenOf)(value)),
        quietly,
      )
  const flows = new FlowProducer({ connection: {} }, factory)
  const worker = new Worker(
    'videos',
    async ({ data }) => seen.handle(data, undefined, childrenOf(data)),
    { connection: {}, concurrency: 4 },
    factory,
  )
  worker.on('error', () => {})

  const video = (id: string) => ({
    queueName: 'videos',
    name: 'encode',
    data: id,
    opts: { jobId: id, attempts: 20 },
  })
  const senders = {
    // One child is in the queue of its parent, and one in another.
    reports: (id: string) =>
      dmq.queue('reports').send(id, {
        id,
        children: childrenOf(id).map((value, i) => ({ value, queue: ['reports', 'pages'][i]! })),
      }),
    videos: (id: string) => flows.add({ ...video(id), children: childrenOf(id).map(video) }),
    hooks: (id: string, number: number) => dmq.queue('hooks').send(id, { id, key: `k${number % KEYS}` }),
  }
  let isOver = false
  const sending = Object.entries(seen.sent).map(async ([name, sent]) => {
    while (!isOver) {
      const id = `${name}-${sent.length}`
      await senders[name as keyof typeof senders](id, sent.length)
      sent.push(id)
      if (sent.length % 10 === 0) await until('the workers keep up', async () => seen.succeeded.has(id))
    }
  })
  return async () => {
    isOver = true
    await Promise.all(sending)
    for (const id of Object.values(seen.sent).flat())
      await until(`${id} has succeeded`, async () => seen.succeeded.has(id))
    await Promise.all([worker.close(), flows.close(), dmq.close()])
  }
}

/** Leaves a removed job, a cancelled flow and a dead one. */
async function actAsOperator(dmq: Connection, { Reject }: typeof library): Promise<void> {
  const payouts = dmq.queue<string>('payouts')
  await payouts.remove(await payouts.send('removed', { id: 'removed' }))
  const send = (id: string) => payouts.send(id, { id, children: [{ value: `child of ${id}` }] })
  await payouts.cancelFlow(await send('cancelled'))
  await send('dead')
  await using _ = payouts.work(
    () => {
      throw new Reject('the bank is closed')
    },
    { onError: () => {} },
  )
  await until('the flow is dead', async () => (await storedStatus(payouts, 'dead'))?.state === 'failed')
}

test('a rolling upgrade from 0.7 under load loses no job, keeps parents and keys in order, and revives only what has failed', {
  skip,
}, async () => {
  await using cluster = await (await Cluster.prepare({ metadata: 3, storage: 3 })).startAll(program)
  const usual = ['--direct', '--attempts', '20', '--backoff', 'off', '--timeout', '2m']
  for (const [name, flags] of Object.entries(QUEUES))
    await cluster.dmq('queue', 'create', name, ...usual, ...flags)
  const released = (folder: string) => import(join(dirname(program), '..', 'src/clients', folder, 'index.ts'))
  const old: [typeof library, typeof backend] = [
    await released('queue-library'),
    await released('bullmq-backend'),
  ]
  const options = { urls: cluster.storage.map(({ url }) => url), timeoutMs: PATIENCE_MS }

  const seen = new Seen()
  const goesOn = async (): Promise<void> => {
    const before = Object.values(seen.sent).map(({ length }) => length)
    await until('all work goes on', async () =>
      Object.values(seen.sent).every(({ length }, i) => length > before[i]! + 10),
    )
  }
  const oldDmq = old[0].connect(options)
  await actAsOperator(oldDmq, old[0])
  const stopOld = startLoad(seen, oldDmq, old[1].dmqBackend(options))
  await restartEach(cluster, goesOn)
  await cluster.dmq('features', 'upgrade', '--timeout', '2m')
  await goesOn()
  await stopOld()
  const stopNew = startLoad(seen, library.connect(options), backend.dmqBackend(options))
  await goesOn()
  await stopNew()
  assert.deepEqual(seen.breaches, [])

  await using dmq = library.connect(options)
  const phasesOf = async (name: string) =>
    JSON.parse(await cluster.dmq('queue', 'describe', name, '--json')).phases
  const { reports, videos, hooks } = seen.sent
  const completed = {
    reports: 2 * reports.length,
    pages: reports.length,
    videos: 3 * videos.length,
    hooks: hooks.length,
  }
  for (const [name, sent] of Object.entries(seen.sent))
    for (const id of sent) assert.equal(await dmq.queue(name).result(id), `did ${id}`)
  for (const [name, count] of Object.entries(completed)) {
    const phases = Object.entries(await phasesOf(name)).filter(([, jobs]) => jobs !== 0)
    assert.deepEqual(phases, [['completed', count]], name)
  }

  const ran: string[] = []
  const payouts = dmq.queue<string>('payouts')
  payouts.work(({ value }) => void ran.push(value))
  await cluster.dmq('queue', 'redrive', 'payouts', '--timeout', '2m')
  await until('the dead flow is completed', async () => (await phasesOf('payouts')).completed === 2)
  assert.deepEqual(
    [ran, (await storedStatus(payouts, 'cancelled'))?.state, await storedStatus(payouts, 'removed')],
    [['child of dead', 'dead'], 'failed', null],
  )
})
