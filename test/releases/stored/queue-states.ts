// The states of queues that a migration has to carry over, each in a queue of its own. A job's value says what is special about it.

import assert from 'node:assert/strict'
import type { Queue } from '../../../src/clients/queue-library/index.ts'
import { countDying } from '../../harness/statuses.ts'
import { until } from '../../harness/until.ts'
import { DIRECT, QUIETLY } from './direct-jobs.ts'
import { acknowledge, configsOf, connectTo, HOUR_MS, take } from './jobs.ts'
import { produce } from './records.ts'
import { resting, type Scene, type Subject } from './scene.ts'

export const LEVEL_OF_0_8 = 21
const PATIENTLY = ['--timeout', '2m']
const ONE_PARTITION = { partitions: 1, historyMs: DIRECT.historyMs }
const LONG_ID = `long-${'i'.repeat(900)}`
const LARGE_VALUE = `large ${'v'.repeat(1_000_000)}`
const BACKLOG = 3_000

const event = (value: string, key: string | null = null) => ({ key, value: JSON.stringify(value) })
const release = ({ receipt }: any, delayMs = 0) => ({ release: [{ receipt, delayMs, reason: 'busy' }] })
const reject = ({ receipt }: any) => ({ reject: [{ receipt, reason: 'refused' }] })
const takeOne = async (scene: Scene, queue: string): Promise<any> => (await take(scene, queue, 1))[0]

/** Returns a line for each job that is not completed. The lines are sorted, since a later release may list jobs in another order. */
async function linesOf(queue: Queue<string>): Promise<string[]> {
  const lines: string[] = []
  for await (const job of queue.jobs({ state: 'all' })) {
    const { value, phase, id, key, attempts, reason, dueAt } = job
    if (phase !== 'completed')
      lines.push(JSON.stringify({ value, phase, id: id?.slice(0, 40), key, attempts, reason, dueAt }))
  }
  return lines.sort()
}

async function hasDead(queue: Queue<string>, count: number): Promise<void> {
  await until(`${count} dead jobs of ${queue.name}`, async () => {
    const dead = await queue.jobs({ state: 'dead' })
    return dead.length === count && (await countDying(queue)) === 0
  })
}

/** Runs jobs one at a time until so many have run, and returns their values in that order. */
async function run(queue: Queue<string>, count: number, concurrency = 1): Promise<string[]> {
  const values: string[] = []
  await using _ = queue.work(({ value }) => void values.push(value), { concurrency })
  await until(
    () => `${count} jobs of ${queue.name} have run, and not ${values.length}`,
    async () => values.length >= count,
  )
  return values
}

/** A subject of which the jobs and the configs of these queues are read. */
function ofQueues(
  name: string,
  topics: Readonly<Record<string, string>>,
  steps: Pick<Subject, 'write' | 'use'>,
): Subject {
  async function read(scene: Scene, { isRestored = false } = {}): Promise<unknown> {
    await using connection = connectTo(scene)
    const queues: Record<string, unknown> = {}
    for (const [name, topic] of Object.entries(topics)) {
      const queue = connection.queue<string>(name, { topic })
      // A backup has only the locks of direct queues, so another job that was running waits again.
      if (isRestored && !name.endsWith('-direct'))
        await until(
          `no job of ${name} runs`,
          async () => (await queue.jobs({ state: 'running' })).length === 0,
        )
      if (name === 'switched')
        await until('it has all its jobs', async () => (await queue.counts()).isComplete)
      const repeating = (await queue.repeats()).map(({ name, cron, isPaused }) => ({ name, cron, isPaused }))
      queues[name] = { jobs: await linesOf(queue), repeating }
    }
    return { queues, configs: await configsOf(scene, ...Object.keys(topics)) }
  }
  return {
    name,
    since: LEVEL_OF_0_8,
    read,
    readRestored: scene => read(scene, { isRestored: true }),
    ...steps,
  }
}

const ownTopics = (...queues: string[]) => Object.fromEntries(queues.map(name => [name, name]))

const furtherQueues = ofQueues(
  'further queues on a topic',
  { sales: 'sales', 'sales-audit': 'sales', 'sales-search': 'sales' },
  {
    async write(scene) {
      await using connection = connectTo(scene)
      const sales = await connection.createQueue<string>('sales', ONE_PARTITION)
      const audit = await connection.createQueue<string>('sales-audit', { topic: 'sales', attempts: 9 })
      await connection.createQueue('sales-search', { topic: 'sales', order: 'key' })
      const events = ['done', 'dead', 'retrying', 'unread'].map(value => event(value, value))
      await produce(scene, { topic: 'sales', messages: events })
      const [done, dead, retrying] = await take(scene, 'sales-audit', 3, 'sales')
      const outcomes = { accept: [done.receipt], ...reject(dead), ...release(retrying, 12 * HOUR_MS) }
      await acknowledge(scene, 'sales-audit', outcomes)
      await hasDead(audit, 1)
      await sales.send('tracked', { id: 'tracked', name: 'refund' })
      await sales.repeat('leap', 'leap of sales', { cron: '30 2 29 2 *' })
      await audit.repeat('leap', 'leap of audit', { cron: '45 3 29 2 *' })
    },
    async use(scene) {
      await using connection = connectTo(scene)
      const queueOf = (name: string) => connection.queue<string>(name, { topic: 'sales' })
      const all = ['dead', 'done', 'retrying', 'tracked', 'unread']
      for (const name of ['sales', 'sales-search'])
        assert.deepEqual((await run(queueOf(name), 5)).sort(), all)
      await scene.dmq('queue', 'redrive', 'sales-audit', ...PATIENTLY)
      await queueOf('sales-audit').runNow('leap')
      assert.deepEqual((await run(queueOf('sales-audit'), 4)).sort(), [
        'dead',
        'leap of audit',
        'tracked',
        'unread',
      ])
    },
  },
)

const LEDGER = ['plain in a backoff', 'tracked', 'event', 'plain', 'tracked again']

const mixedOrder = ofQueues('plain and tracked jobs of one key', ownTopics('ledger'), {
  async write(scene) {
    await using connection = connectTo(scene)
    const ledger = await connection.createQueue<string>('ledger', { ...ONE_PARTITION, order: 'key' })
    const inTopic = (count: number) =>
      until(`${count} jobs are in the topic`, async () => {
        return (await ledger.jobs()).filter(({ offset }) => offset !== null).length === count
      })
    for (const [i, value] of LEDGER.entries()) {
      if (value === 'event') await produce(scene, { topic: 'ledger', messages: [event(value, 'ada')] })
      else await ledger.send(value, { key: 'ada', track: value.startsWith('tracked') })
      await inTopic(i + 1)
    }
    await acknowledge(scene, 'ledger', release(await takeOne(scene, 'ledger'), 12 * HOUR_MS))
  },
  async use(scene) {
    await using connection = connectTo(scene)
    const ledger = connection.queue<string>('ledger')
    const [first] = await ledger.jobs({ state: 'retrying' })
    assert.equal(await ledger.retry(first!), true)
    assert.deepEqual(await run(ledger, LEDGER.length, 5), LEDGER)
  },
})

const KINDS = {
  plain: ONE_PARTITION,
  tracked: { ...ONE_PARTITION, track: true },
  direct: DIRECT,
} as const
const LAST_ATTEMPTS = Object.keys(KINDS).map(kind => `last-${kind}`)

const lastAttempts = ofQueues('jobs in their last attempt', ownTopics(...LAST_ATTEMPTS), {
  async write(scene) {
    await using connection = connectTo(scene)
    for (const [kind, settings] of Object.entries(KINDS)) {
      const name = `last-${kind}`
      const queue = await connection.createQueue<string>(name, { ...settings, attempts: 2, backoff: 'off' })
      const failOnce = async (value: string, delayMs = 0): Promise<void> => {
        await queue.send(value, { id: value })
        await acknowledge(scene, name, release(await takeOne(scene, name), delayMs))
      }
      await failOnce('running')
      await takeOne(scene, name)
      await failOnce('retrying', 12 * HOUR_MS)
      await failOnce('expired')
      await take(scene, name, 1, name, 1_000)
      await until('the lock has expired', async () => (await queue.job('expired'))?.phase !== 'running')
      if (kind === 'plain') await hasDead(queue, 1)
    }
  },
  async use(scene) {
    await using connection = connectTo(scene)
    for (const name of LAST_ATTEMPTS) {
      const queue = connection.queue<string>(name)
      const attempts: boolean[] = []
      assert.equal(await queue.retry('retrying'), true)
      await using _ = queue.work(({ id, isLastAttempt }) => {
        if (id !== 'retrying') return
        attempts.push(isLastAttempt)
        throw new Error('busy')
      }, QUIETLY)
      await until(`the job of ${name} is dead`, async () => (await queue.job('retrying'))?.phase === 'dead')
      assert.deepEqual(attempts, [true])
    }
  },
})

const DEATHS = Object.keys(KINDS).map(kind => `deaths-${kind}`)

const deadLetters = ofQueues('dead letters with and without a status', ownTopics(...DEATHS), {
  async write(scene) {
    await using connection = connectTo(scene)
    for (const [kind, settings] of Object.entries(KINDS)) {
      const name = `deaths-${kind}`
      const queue = await connection.createQueue<string>(name, settings)
      const die = async () => acknowledge(scene, name, reject(await takeOne(scene, name)))
      for (const id of ['redriven', 'twice']) {
        await queue.send(id, { id })
        await die()
        await hasDead(queue, 1)
        await scene.dmq('queue', 'redrive', name, ...PATIENTLY)
        if (id === 'twice') await die()
        else await acknowledge(scene, name, { accept: [(await takeOne(scene, name)).receipt] })
      }
      // Its end drops the status of the job before it.
      await queue.send('trims', {
        id: 'trims',
        key: 'ada',
        ...(kind !== 'plain' && { keepFailed: { count: 1 } }),
      })
      await die()
      await hasDead(queue, 2)
      // The second job with this id takes the status of the first.
      for (const [i, value] of ['last night', 'tonight'].entries()) {
        await queue.send(value, { id: 'nightly' })
        await die()
        await hasDead(queue, 3 + i)
      }
    }
    await scene.dmq('topic', 'alter', 'dlq.deaths-plain', '--config', `retention.ms=${DIRECT.historyMs}`)
  },
  async use(scene) {
    await using connection = connectTo(scene)
    for (const name of DEATHS) {
      const queue = connection.queue<string>(name)
      const values = new Set<string>()
      await using _ = queue.work(({ value }) => void values.add(value))
      // Two dead jobs with one id cannot be unfinished at the same time.
      await until(`the dead jobs of ${name} have run`, async () => {
        if ((await queue.counts()).dead !== 0) await scene.dmq('queue', 'redrive', name, ...PATIENTLY)
        return values.size >= 4
      })
      assert.deepEqual([...values].sort(), ['last night', 'tonight', 'trims', 'twice'])
    }
  },
})

const plainJobs = ofQueues('unique, delayed and repeating plain jobs', ownTopics('notices'), {
  async write(scene) {
    await using connection = connectTo(scene)
    const notices = await connection.createQueue<string>('notices', { partitions: 2, maxRunning: 6 })
    const key = 'ada'
    await notices.send('completed', { id: 'completed', key, unique: '300d' })
    await acknowledge(scene, 'notices', { accept: [(await takeOne(scene, 'notices')).receipt] })
    await notices.send('dead', { id: 'dead', key, unique: 'untilDone' })
    await acknowledge(scene, 'notices', reject(await takeOne(scene, 'notices')))
    await hasDead(notices, 1)
    for (const [id, value] of [
      [LONG_ID, 'long id'],
      ['large', LARGE_VALUE],
    ] as const) {
      await notices.send(value, { id, key })
      await acknowledge(scene, 'notices', release(await takeOne(scene, 'notices'), 12 * HOUR_MS))
    }
    await notices.send('waiting', { id: 'waiting', key, unique: 'untilDone' })
    await notices.send('delayed', { id: 'delayed', key, delay: '300d', headers: { tenant: 'ada' } })
    for (const name of ['overlapped', 'paused'])
      await notices.repeat(name, name, { cron: '30 2 29 2 *', key })
    await scene.dmq('cron', 'pause', 'notices', 'paused', ...PATIENTLY)
    await notices.runNow('overlapped')
    await until('both are in the topic', async () => (await notices.counts()).available === 2)
  },
  async use(scene) {
    await using connection = connectTo(scene)
    const notices = connection.queue<string>('notices')
    const duplicates: string[] = []
    for (const id of ['completed', 'waiting', 'dead'])
      await notices.send('again', { id, unique: 'untilDone', onDuplicate: () => duplicates.push(id) })
    assert.deepEqual(duplicates, ['completed', 'waiting'])
    for (const id of [LONG_ID, 'large']) assert.equal(await notices.retry(id), true)
    await notices.reschedule('delayed', { delayMs: 0 })
    const expected = ['again', 'delayed', LARGE_VALUE, 'long id', 'overlapped', 'waiting']
    assert.deepEqual((await run(notices, 6)).sort(), expected)
  },
})

const switched = ofQueues('a queue that was switched to direct', ownTopics('switched'), {
  async write(scene) {
    await using connection = connectTo(scene)
    const queue = await connection.createQueue<string>('switched', ONE_PARTITION)
    await queue.send('retrying', { id: 'retrying' })
    await acknowledge(scene, 'switched', release(await takeOne(scene, 'switched'), 12 * HOUR_MS))
    await queue.send('plain', { id: 'plain' })
    await queue.send('tracked', { id: 'tracked', track: true })
    await queue.send('delayed', { id: 'delayed', delay: '300d' })
    await until('both are in the topic', async () => {
      return (await queue.jobs({ state: 'available' })).filter(({ offset }) => offset !== null).length === 2
    })
    await connection.createQueue('switched', { direct: true })
    await queue.send('direct', { id: 'direct' })
  },
  async use(scene) {
    await using connection = connectTo(scene)
    const queue = connection.queue<string>('switched')
    assert.equal(await queue.retry('retrying'), true)
    await queue.reschedule('delayed', { delayMs: 0 })
    assert.deepEqual((await run(queue, 5)).sort(), ['delayed', 'direct', 'plain', 'retrying', 'tracked'])
  },
})

const BACKLOGS = { 'backlog-plain': {}, 'backlog-direct': { direct: true } }

/** The first ten events of each queue have run. Of the others, a direct queue has read some, and left the rest in its topic. */
const backlogs: Subject = {
  name: 'backlogs of events',
  since: LEVEL_OF_0_8,
  async write(scene) {
    await using connection = connectTo(scene)
    for (const [topic, settings] of Object.entries(BACKLOGS)) {
      await connection.createQueue(topic, { ...settings, partitions: 3 })
      const events = Array.from({ length: BACKLOG }, (_, i) => event(`${i}`, `key-${i % 50}`))
      await produce(scene, { topic, messages: events.slice(0, 10) })
      const done = await take(scene, topic, 10)
      await acknowledge(scene, topic, { accept: done.map(({ receipt }) => receipt) })
      await produce(scene, { topic, messages: events.slice(10) })
      await acknowledge(scene, topic, reject(await takeOne(scene, topic)))
      await hasDead(connection.queue(topic), 1)
    }
  },
  async read(scene) {
    await using connection = connectTo(scene)
    const counts: Record<string, unknown> = {}
    for (const name of Object.keys(BACKLOGS))
      counts[name] = await until(`the counts of ${name}`, async () => {
        // Release 0.8 has counted the unread events as available.
        const { unread = 0, dead, isComplete, ...counts } = await connection.queue(name).counts()
        const available = counts.available + unread
        return isComplete && dead !== null && available <= BACKLOG - 11 && { available, dead }
      })
    return counts
  },
  async use(scene) {
    await using connection = connectTo(scene)
    for (const name of Object.keys(BACKLOGS)) {
      await scene.dmq('queue', 'redrive', name, ...PATIENTLY)
      const values = await run(connection.queue(name), BACKLOG - 10, 200)
      assert.deepEqual(
        values.map(Number).sort((a, b) => a - b),
        Array.from({ length: BACKLOG - 10 }, (_, i) => i + 10),
      )
    }
  },
}

export const QUEUE_STATES = [
  furtherQueues,
  mixedOrder,
  resting(lastAttempts),
  resting(deadLetters),
  plainJobs,
  resting(switched),
  resting(backlogs),
]
