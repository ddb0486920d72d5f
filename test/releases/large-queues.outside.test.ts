// Release 0.8 fills a queue of each of its kinds. This one migrates them, while leaders and controllers are killed.

import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import * as present from '../../packages/dmq-queue/src/index.ts'
import { Chance } from '../harness/chance.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { installed } from '../harness/old-release.ts'
import { until } from '../harness/until.ts'

const { program, skip } = installed('20f4d7e')

/** Of each queue. */
const JOBS = Number(process.env.DMQ_TEST_JOBS ?? 10_000)
const SEED = Number(process.env.DMQ_TEST_SEED ?? 1)
/** The jobs of `adopted` are sent without a status, and get one when a worker takes them. */
const KINDS = {
  plain: {},
  tracked: { track: true },
  adopted: { track: true },
  direct: { direct: true },
} as const
const HOUR_MS = 3_600_000
const KEYS = 500
const AT_ONCE = 1_000
const PATIENCE_MS = 150_000 + 20 * JOBS

/** Each job's value is one of these words, and its number. Of the keyed ones, the first of some keys is in a backoff or runs. */
const COUNTS = {
  completed: JOBS / 10,
  dead: JOBS / 10,
  retrying: JOBS / 10,
  delayed: JOBS / 10,
  keyed: 0.6 * JOBS,
}
const valuesOf = (word: keyof typeof COUNTS) => Array.from({ length: COUNTS[word] }, (_, i) => `${word} ${i}`)
const numberIn = (value: string) => Number(value.split(' ')[1])

async function postTo(cluster: Cluster, queue: string, route: string, body: object): Promise<any> {
  const answer = await until(`${route} is answered`, async () => {
    const answer = await ask(
      'POST',
      `${cluster.storage[0]!.url}/api/v1/storage/queues/${queue}/${route}`,
      body,
    )
    return answer.status !== 503 && answer
  })
  assert.equal(answer.status, 200, JSON.stringify(answer.body))
  return answer.body
}

/** Resolves with the due times of the jobs that wait for one, by their values. `running` gets the receipts of those that a worker keeps. */
async function fill(
  cluster: Cluster,
  queue: present.Queue<string>,
  running: string[],
): Promise<Map<string, number>> {
  const post = (route: string, body: object) => postTo(cluster, queue.name, route, body)
  async function take(
    count: number,
    lockMs: number,
    outcomeOf: (receipts: string[]) => object,
  ): Promise<void> {
    for (let left = count; left > 0;) {
      const asked = {
        worker: 'old',
        requestId: crypto.randomUUID(),
        max: Math.min(left, AT_ONCE),
        waitMs: 1_000,
        lockMs,
      }
      const { records } = await post('receive', asked)
      left -= records.length
      assert.deepEqual(
        (await post('acknowledge', outcomeOf(records.map(({ receipt }: any) => receipt)))).lost,
        [],
      )
    }
  }
  async function send(
    values: string[],
    optionsOf: (n: number) => present.SendOptions = () => ({}),
  ): Promise<void> {
    for (let from = 0; from < values.length; from += AT_ONCE)
      await queue.sendMany(
        values.slice(from, from + AT_ONCE).map(value => ({ value, ...optionsOf(numberIn(value)) })),
      )
  }
  const release = (receipts: string[]) => ({
    release: receipts.map(receipt => ({ receipt, delayMs: 10 * HOUR_MS, reason: 'busy' })),
  })
  const outcomes = {
    completed: (accept: string[]) => ({ accept }),
    dead: (receipts: string[]) => ({ reject: receipts.map(receipt => ({ receipt, reason: 'broken' })) }),
    retrying: release,
  }
  for (const word of ['completed', 'dead', 'retrying'] as const) {
    await send(valuesOf(word))
    await take(COUNTS[word], HOUR_MS, outcomes[word])
  }
  await send(valuesOf('keyed'), n => ({ key: `key-${n % KEYS}` }))
  await take(KEYS / 5, HOUR_MS, release)
  const at = Date.now() + 100 * HOUR_MS
  await send(valuesOf('delayed'), n => ({ id: `delayed-${n}`, at: at + n }))
  const dueAt = new Map(valuesOf('delayed').map((value, n) => [value, at + n]))
  for await (const job of queue.jobs({ state: 'retrying' })) dueAt.set(job.value!, job.dueAt!)
  assert.equal(dueAt.size, COUNTS.delayed + COUNTS.retrying + KEYS / 5)
  await take(KEYS / 5, HOUR_MS, receipts => {
    running.push(...receipts)
    return {}
  })
  return dueAt
}

/** Kills the leader of a queue, or the controller, again and again. The returned function ends that. */
function killLeaders(cluster: Cluster, chance: Chance): () => Promise<number> {
  let isOver = false
  const killing = (async () => {
    let kills = 0
    for (; !isOver || kills < 3; kills++) {
      // The moment is the point of it. Later kills leave more time, so that a slow machine gets on too.
      await pause(chance.exponential(200 * 1.5 ** kills))
      const topic = `${chance.pick(Object.keys(KINDS))}.scheduled`
      const { leader } = (await cluster.read(`/topics/${topic}`)).body.partitions[0]
      const node =
        kills % 4 === 1
          ? await cluster.controller()
          : (cluster.storage.find(({ entry }) => entry.id === leader) ?? cluster.storage[0]!)
      await node.end('SIGKILL')
      node.start()
      await cluster.ready()
    }
    return kills
  })()
  return () => {
    isOver = true
    return killing
  }
}

test('each job of a large queue keeps its attempts, its due time and its order, and none is lost or doubled', {
  skip,
  timeout: 10 * PATIENCE_MS,
}, async t => {
  await using cluster = await (await Cluster.prepare({ metadata: 3, storage: 3 })).startAll(program)
  const released: typeof present = await import(
    join(dirname(program), '..', 'src/clients/queue-library/index.ts')
  )
  const urls = cluster.storage.map(({ url }) => url)
  const older = released.connect({ urls, timeoutMs: 150_000 })
  const running: string[] = []
  const dueTimes = new Map<string, Map<string, number>>()
  for (const [name, kind] of Object.entries(KINDS)) {
    const queue = await older.createQueue<string>(name, {
      ...kind,
      partitions: 3,
      order: 'key',
      attempts: 50,
    })
    dueTimes.set(
      name,
      await fill(cluster, name === 'adopted' ? older.queue(name) : queue, name === 'direct' ? running : []),
    )
  }
  await older.close()
  for (const node of cluster.all) await node.end('SIGKILL')
  await cluster.startAll()

  await using connection = present.connect({ urls, timeoutMs: PATIENCE_MS })
  const chance = new Chance(SEED)
  // The command waits for the queues, and may lose its node meanwhile.
  await cluster
    .write('POST', '/features', { features: { 'metadata.version': 22 }, migratesQueues: true })
    .then(({ status, body }) => assert.equal(status, 200, JSON.stringify(body)))
  const stopEarly = killLeaders(cluster, chance)
  for (const name of Object.keys(KINDS))
    await until(
      `${name} has all its dead jobs, and those in a backoff`,
      async () => {
        const counts = await connection
          .queue(name)
          .counts()
          // The asked node may not have heard of the new level yet.
          .catch(error => assert.match(error.message, /rests until/))
        return counts?.dead === COUNTS.dead && counts.retrying >= COUNTS.retrying
      },
      PATIENCE_MS,
    )
  t.diagnostic(`${await stopEarly()} kills during the migration`)

  for (const name of Object.keys(KINDS)) {
    const queue = connection.queue<string>(name)
    const dueAt = dueTimes.get(name)!
    const dead = await Array.fromAsync(queue.jobs({ state: 'dead' }))
    assert.deepEqual(dead.map(({ value }) => value).sort(), valuesOf('dead').sort())
    assert.deepEqual(
      new Set(dead.map(({ attempts, reason }) => `${attempts} ${reason}`)),
      new Set(['1 broken']),
    )

    const { count, jobs: next } = (await cluster.read(`/schedules/${name}.scheduled?limit=1000`)).body
    assert.equal(count, COUNTS.delayed)
    const delayed = next.filter(({ id }: any) => id.startsWith('delayed-'))
    for (const one of delayed) assert.equal(one.dueAt, dueAt.get(JSON.parse(one.value)))
    const last = (await cluster.read(`/schedules/${name}.scheduled?id=delayed-${COUNTS.delayed - 1}`)).body
      .jobs[0]
    assert.equal(last.dueAt, dueAt.get(JSON.parse(last.value)))

    // The locks of a direct queue outlast the upgrade. The others make their jobs wait until they would have ended.
    if (name === 'direct') {
      const release = running.map(receipt => ({ receipt, counts: false }))
      assert.deepEqual((await postTo(cluster, name, 'acknowledge', { release })).lost, [])
    }

    // Most records of a topic become jobs only while workers make room, so the kills go on.
    const runs = new Map<string, { runId: string; attempt: number }>()
    const lastOfKey = new Map<string, number>()
    const faults: string[] = []
    const worker = queue.work(
      ({ value, key, runId, attempt }) => {
        if ((runs.get(value)?.runId ?? runId) !== runId) faults.push(`${value} is two jobs`)
        if (key !== null && !runs.has(value)) {
          if (numberIn(value) !== (lastOfKey.get(key) ?? (numberIn(value) % KEYS) - KEYS) + KEYS)
            faults.push(`${value} is out of order`)
          lastOfKey.set(key, numberIn(value))
        }
        if (!runs.has(value)) runs.set(value, { runId, attempt })
      },
      { concurrency: 300, onError: () => {} },
    )
    const stop = killLeaders(cluster, chance)
    const expected = (['dead', 'retrying', 'keyed'] as const).flatMap(valuesOf)
    const waited = new Set<string>()
    await until(
      () => `all jobs of ${name} have run, and not ${runs.size} of ${expected.length}`,
      async () => {
        const waiting = await queue.jobs({ state: 'retrying', limit: AT_ONCE })
        for (const { value, attempts, dueAt: at, reason } of waiting) {
          const found = dueAt.has(value!) ? [attempts, reason, at] : [attempts, reason]
          if (`${found}` !== `${dueAt.has(value!) ? [1, 'busy', dueAt.get(value!)] : [0, null]}`)
            faults.push(`${value} has ${found}`)
          waited.add(value!)
        }
        await Promise.all(
          waiting.map(job => queue.retry(job).catch(error => assert.equal(error.code, 'COMMIT_TIMEOUT'))),
        )
        if (runs.size === expected.length - COUNTS.dead)
          await cluster.dmq('queue', 'redrive', name).catch(() => {})
        return runs.size >= expected.length
      },
      PATIENCE_MS,
    )
    t.diagnostic(`${await stop()} kills while ${name} ran`)
    await until(`${name} is empty`, async () => {
      const { unread, available, running, retrying, blocked, dead, isComplete } = await queue.counts()
      return isComplete && unread + available + running + retrying + blocked + dead! === 0
    })
    await worker.stop()
    assert.deepEqual(faults, [])
    assert.deepEqual([...runs.keys()].sort(), expected.sort())
    assert.equal(waited.size, COUNTS.retrying + (name === 'direct' ? 1 : 2) * (KEYS / 5))
    for (const [value, { attempt }] of runs) assert.equal(attempt, dueAt.has(value) ? 2 : 1, value)
  }
})
