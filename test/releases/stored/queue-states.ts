// The states of queues that a migration has to carry over, each in a queue of its own. A job's value says what is special about it.

import assert from 'node:assert/strict'
import type { Queue } from '../../../packages/dmq-queue/src/index.ts'
import { countDying } from '../../harness/statuses.ts'
import { until } from '../../harness/until.ts'
import { QUIETLY } from './direct-jobs.ts'
import { acknowledge, configsOf, connectTo, take } from './jobs.ts'
import { produce } from './records.ts'
import type { Scene, Subject } from './scene.ts'

export const LEVEL_OF_0_8 = 21
const PATIENTLY = ['--timeout', '2m']
const LARGE_VALUE = `large ${'v'.repeat(1_000_000)}`
const BACKLOG = 3_000

const event = (value: string, key: string | null = null) => ({ key, value: JSON.stringify(value) })
const reject = ({ receipt }: any) => ({ reject: [{ receipt, reason: 'refused' }] })
const takeOne = async (scene: Scene, queue: string): Promise<any> => (await take(scene, queue, 1))[0]

/** Returns a line for each job that is not completed. The lines are sorted, since a later release may list jobs in another order. */
async function linesOf(scene: Scene, queue: Queue<string>): Promise<string[]> {
  const lines: string[] = []
  for await (const job of queue.jobs({ state: 'all' })) {
    const { value, phase, id, key, attempts, reason, dueAt } = job
    if (phase !== 'completed')
      lines.push(JSON.stringify({ value, phase, id: id?.slice(0, 40), key, attempts, reason, dueAt }))
  }
  // Release 0.8 has listed the delayed records among the jobs.
  const delayed = await scene.get(`/schedules/${queue.name}.scheduled?limit=10&onlyRecords=true`)
  for (const { value, id, key, dueAt } of delayed.jobs)
    lines.push(
      JSON.stringify({
        value: JSON.parse(value),
        phase: 'scheduled',
        id,
        key,
        attempts: 0,
        reason: null,
        dueAt,
      }),
    )
  return lines.sort()
}

/** A record that was running waits until its lock has ended. A share group has not known that a record is blocked before it had met it. */
function asMigrated(queue: string, line: string): string {
  const job = JSON.parse(line)
  if (job.phase === 'blocked') job.phase = 'available'
  if (job.phase === 'running' && !queue.endsWith('-direct'))
    Object.assign(job, { phase: 'retrying', attempts: job.attempts - 1 })
  return JSON.stringify(job.value === 'running' ? { ...job, dueAt: null } : job)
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

/** A subject that only release 0.8 could store. The jobs and the configs of these queues are read. */
function ofQueues(
  name: string,
  topics: Readonly<Record<string, string>>,
  steps: Pick<Subject, 'use'>,
): Subject {
  async function read(scene: Scene): Promise<unknown> {
    await using connection = connectTo(scene)
    const queues: Record<string, unknown> = {}
    for (const [name, topic] of Object.entries(topics)) {
      const queue = connection.queue<string>(name, { topic })
      await until('it has all its jobs', async () => (await queue.counts()).isComplete)
      const repeating = (await queue.repeats()).map(({ name, cron, isPaused }) => ({ name, cron, isPaused }))
      queues[name] = { jobs: await linesOf(scene, queue), repeating }
    }
    return { queues, configs: await configsOf(scene, ...Object.keys(topics)) }
  }
  return {
    name,
    since: LEVEL_OF_0_8,
    upTo: LEVEL_OF_0_8,
    read,
    comparable: ({ queues, configs }) => ({
      configs,
      queues: Object.entries<any>(queues).map(([name, { jobs, repeating }]) => ({
        name,
        repeating,
        jobs: jobs.map((line: string) => asMigrated(name, line)).sort(),
      })),
    }),
    ...steps,
  }
}

const ownTopics = (...queues: string[]) => Object.fromEntries(queues.map(name => [name, name]))

/** Three queues on one topic. The second has finished, lost and released one event each, and it and the first have a repeating job with the same name. */
const furtherQueues = ofQueues(
  'further queues on a topic',
  { sales: 'sales', 'sales-audit': 'sales', 'sales-search': 'sales' },
  {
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

/** These records of one key lie in the topic of an ordered queue. */
const mixedOrder = ofQueues('plain and tracked jobs of one key', ownTopics('ledger'), {
  async use(scene) {
    await using connection = connectTo(scene)
    const ledger = connection.queue<string>('ledger')
    const [first] = await ledger.jobs({ state: 'retrying' })
    assert.equal(await ledger.retry(first!), true)
    assert.deepEqual(await run(ledger, LEDGER.length, 5), LEDGER)
  },
})

const KINDS = ['plain', 'tracked', 'direct']
const LAST_ATTEMPTS = KINDS.map(kind => `last-${kind}`)

/** Of two attempts, each job has had one. In the last, one runs, one has not begun, and the lock of one has expired. */
const lastAttempts = ofQueues('jobs in their last attempt', ownTopics(...LAST_ATTEMPTS), {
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

const DEATHS = KINDS.map(kind => `deaths-${kind}`)

/** One job was redriven and has completed, one has died twice, the status of one was trimmed, and two have one id. */
const deadLetters = ofQueues('dead letters with and without a status', ownTopics(...DEATHS), {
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

/** Unique jobs that are completed, dead and waiting; a long id and a large value in a backoff; a delayed job; repeating jobs, one of them paused. */
const plainJobs = ofQueues('unique, delayed and repeating plain jobs', ownTopics('notices'), {
  async use(scene) {
    await using connection = connectTo(scene)
    const notices = connection.queue<string>('notices')
    const duplicates: string[] = []
    for (const id of ['completed', 'waiting', 'dead'])
      await notices.send('again', { id, unique: 'untilDone', onDuplicate: () => duplicates.push(id) })
    assert.deepEqual(duplicates, ['completed', 'waiting'])
    for (const job of await notices.jobs({ state: 'retrying' })) assert.equal(await notices.retry(job), true)
    await notices.reschedule('delayed', { delayMs: 0 })
    const expected = ['again', 'delayed', LARGE_VALUE, 'long id', 'overlapped', 'waiting']
    assert.deepEqual((await run(notices, 6)).sort(), expected)
  },
})

/** It has had jobs of each kind in its topic when it was switched. */
const switched = ofQueues('a queue that was switched to direct', ownTopics('switched'), {
  async use(scene) {
    await using connection = connectTo(scene)
    const queue = connection.queue<string>('switched')
    assert.equal(await queue.retry('retrying'), true)
    await queue.reschedule('delayed', { delayMs: 0 })
    assert.deepEqual((await run(queue, 5)).sort(), ['delayed', 'direct', 'plain', 'retrying', 'tracked'])
  },
})

const BACKLOGS = ['backlog-plain', 'backlog-direct']

/** The first ten events of each queue have run. Of the others, it may have read some, and left the rest in its topic. */
const backlogs: Subject = {
  name: 'backlogs of events',
  since: LEVEL_OF_0_8,
  async write(scene) {
    await using connection = connectTo(scene)
    for (const topic of BACKLOGS) {
      await connection.createQueue(topic, { partitions: 3 })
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
    for (const name of BACKLOGS)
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
    for (const name of BACKLOGS) {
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
  lastAttempts,
  deadLetters,
  plainJobs,
  switched,
  backlogs,
]
