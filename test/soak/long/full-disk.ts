// Queues fill a small real file system in random ways. Each time the advice of dmq explain must lead out, and lose no other job.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { connect, type Job, Reject } from '../../../packages/dmq-queue/src/index.ts'
import { Chance } from '../../harness/chance.ts'
import { Cluster } from '../../harness/cluster.ts'
import { asRoot, mountSmallDisk } from '../../harness/small-disk.ts'
import { until } from '../../harness/until.ts'

const MIB = 2 ** 20
const SEED = Number(process.env.DMQ_TEST_SEED ?? 1)
const ROUNDS = Number(process.env.DMQ_TEST_ROUNDS ?? 8)
const PATIENCE_MS = 300_000
const QUIETLY = { onError: () => {} }

const textOf = (bytes: number) => randomBytes(bytes).toString('base64').slice(0, bytes)

const commandsIn = (findings: any[] = []): string[] =>
  findings.flatMap(({ commands = [], because }) => [...commands, ...commandsIn(because)])

/** What fills the disk, beside the sends. */
const WAYS: Record<string, ((job: Job<string>) => unknown) | null> = {
  sends: null,
  results: () => textOf(40_000),
  logs: job => Promise.all([1, 2, 3, 4].map(() => job.log(textOf(8_000)).catch(() => {}))),
  'dead jobs': () => Promise.reject(new Reject('a bug')),
}

test(`seed ${SEED}: the advice for a full disk leads out`, {
  ...asRoot,
  timeout: ROUNDS * PATIENCE_MS,
}, async t => {
  const chance = new Chance(SEED)
  const args = ['--min-free-bytes', `${48 * MIB}`]
  await using cluster = await Cluster.prepare({ metadata: 1, storage: 1, args })
  const node = cluster.storage[0]!
  using disk = mountSmallDisk(node.folder, 240 * MIB)
  if (disk === null) return t.skip('this machine does not allow a mount')
  await cluster.startAll()
  await using dmq = connect({ urls: node.url, timeoutMs: 3_000 })
  const mails = await dmq.createQueue<number>('mails')
  const acknowledged: number[] = []
  let number = 0
  const sendsMail = (own = ++number) =>
    mails.send(own).then(
      () => acknowledged.push(own) > 0,
      () => false,
    )

  const ways = Object.keys(WAYS)
  const first = chance.between(0, ways.length - 1)
  for (let round = 0; round < ROUNDS; round++) {
    const way = ways[(first + round) % ways.length]!
    const name = `queue-${round}`
    const queue = await dmq.createQueue<string>(name, { historyMax: 100_000 })
    const handler = WAYS[way]!
    const work = () => handler && queue.work(handler, { concurrency: chance.between(5, 50), ...QUIETLY })
    const early = chance.happens(0.5) ? work() : null
    const bytes = chance.pick([2_000, 20_000, 200_000])
    const jobs = Array.from({ length: 1_000_000 / bytes }, () => ({ value: textOf(bytes) }))
    while (
      await queue.sendMany(jobs).then(
        () => true,
        () => false,
      )
    )
      await sendsMail()
    const worker = early ?? work()
    await until(
      'the workers are done, or get no more jobs',
      async () => {
        const { running, available } = await queue.counts()
        const told = await cluster.dmq('explain', 'queue', name).catch(error => `${error.stdout}`)
        return worker === null || (running === 0 && (available === 0 || /hands out no jobs/.test(told)))
      },
      PATIENCE_MS,
    )
    await worker?.stop()
    const restarts = chance.happens(0.5)
    if (restarts) {
      await node.end('SIGKILL')
      node.start()
      await until(
        'the node serves',
        () =>
          queue.counts().then(
            ({ isComplete }) => isComplete,
            () => false,
          ),
        PATIENCE_MS,
      )
    }

    const followed = new Set<string>()
    const began = Date.now()
    await until(
      () => `the disk has room after ${[...followed].join('; ')}`,
      async () => {
        if (await sendsMail()) return true
        const { findings } = (await cluster.read(`/explain/broker/${node.entry.id}`)).body
        // An operator drops what takes much room, and no mails. No queue need be deleted.
        for (const command of commandsIn(findings).filter(
          one => one.includes('queue-') && !/queue delete|TIME/.test(one),
        ))
          if (!followed.has(command)) {
            await cluster.dmq(...command.split(' ').slice(1), ...(command.includes('purge') ? ['--yes'] : []))
            followed.add(command)
          }
        return false
      },
      PATIENCE_MS,
    )
    t.diagnostic(
      `${way}, of ${bytes} bytes${restarts ? ', and a restart' : ''}: out after ${Date.now() - began} ms and ${followed.size} commands`,
    )
    if (chance.happens(0.5)) await cluster.dmq('queue', 'delete', name, '--yes')
  }

  const ran = new Set<number>()
  mails.work(({ value }) => void ran.add(value), { concurrency: 20, ...QUIETLY })
  await until('all mails have run', async () => acknowledged.every(own => ran.has(own)), PATIENCE_MS)
  assert.ok(acknowledged.length > ROUNDS)
  await dmq.close()
  await node.end('SIGKILL')
})
