import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { connect, type Queue } from '../../src/clients/queue-library/index.ts'
import { scheduleNameOf } from '../../src/shared/base/schedule-name.ts'
import { Chance } from '../harness/chance.ts'
import type { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { readAll } from '../harness/kafka/read-all.ts'
import { kafkaPort } from '../harness/kafka-cluster.ts'
import { issueCertificates } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'
import { Controls } from './controls.ts'
import { Crew, tlsIn } from './crew.ts'
import { type StrikeOptions, strike } from './faults.ts'
import { type History, LOCK_MS, QUEUE, violationsIn } from './job-history.ts'
import { leaderOf, PARTITIONS, startWithTopics } from './partitions.ts'
import type { Report } from './report.ts'
import { Tracked } from './tracked.ts'

const BURST = { jobs: 50, everyMs: 100 }
const PATIENCE_MS = 300_000
const VIOLATIONS_SHOWN = 20

/** `clients`: workers of each kind. `losesPower`: a storage node that is killed loses what it has not synced. */
export type QueuesOptions = StrikeOptions & {
  readonly jobs: number
  readonly clients: number
  readonly losesPower: boolean
  /** True: the library and the nodes speak TLS. */
  readonly hasTls?: boolean
}

/**
 * Jobs are sent, some for later, and workers over HTTP and share consumers take them. Some jobs fail once, some always.
 * A second queue has limits, unique and repeating jobs, a third has tracked jobs, and a fourth is direct. Meanwhile nodes meet the faults of the soak of records, and workers are killed, stopped and paused.
 */
export async function queues(options: QueuesOptions): Promise<Report> {
  const { seed, jobs, faultsMax, clients, losesPower, hasTls = false, tell } = options
  await using cluster = await startWithTopics({}, losesPower, hasTls ? giveCertificates : undefined)
  await createQueue(cluster)
  const urls = cluster.storage.map(({ url }) => (hasTls ? url.replace('http:', 'https:') : url)).join()
  const ports = await Promise.all(cluster.storage.map(node => kafkaPort(cluster, node)))
  await using crew = new Crew(
    cluster.home,
    { http: urls, share: ports.join() },
    clients,
    new Chance(seed).fork(),
  )
  await using connection = connect({ urls, ...tlsIn(cluster.home), timeoutMs: PATIENCE_MS })
  const controls = await Controls.start(connection)
  const tracked = await Tracked.start(connection, 'tracked')
  const direct = await Tracked.start(connection, 'direct')

  const sent: History['sent'][number][] = []
  let parts = 0
  const sendPart = (): Promise<void> => {
    const end = Math.min(jobs, Math.ceil((++parts * jobs) / (faultsMax + 1)))
    return sendUpTo(connection.queue(QUEUE), end, sent)
  }
  // Each fault meets a part of the jobs on its way. The first part goes before, so that all workers are at work.
  await sendPart()
  let sending = sendPart()
  const goOn = async (): Promise<void> => {
    await sending
    sending = sendPart()
  }
  const faults = await strike({ cluster, topic: QUEUE }, goOn, options)
  await sending
  await crew.calm()

  tell('waiting for the last jobs')
  const unfinished = await Promise.all([
    drained(cluster),
    controls.finish(),
    tracked.finish(),
    direct.finish(),
  ]).then(
    () => [],
    (error: Error) => [error.message],
  )
  const streams = await streamsAt(cluster)
  await crew.stop()
  const [http, share] = [crew.eventsOf('http'), crew.eventsOf('share')]
  const letters = await lettersOf(cluster)
  const history = { sent, events: [...http, ...share], dead: new Set(letters) }
  const violations = [
    ...unfinished,
    ...crew.crashes,
    ...controls.violations,
    ...tracked.violations,
    ...direct.violations.map(text => `in the direct queue: ${text}`),
    ...violationsIn(history),
  ]
  const count = (events: History['events'], kind: string): number =>
    events.filter(one => one.kind === kind).length
  return {
    figures: {
      seed,
      acknowledged: sent.length,
      scheduled: sent.filter(({ isScheduled }) => isScheduled).length,
      deliveries: count(history.events, 'delivered'),
      acceptances: { 'dmq/queue': count(http, 'accepted'), 'share consumers': count(share, 'accepted') },
      'streams open at the end': streams,
      dead: { jobs: history.dead.size, letters: letters.length },
      'with limits': controls.figures,
      tracked: tracked.figures,
      direct: direct.figures,
      faults: { ...faults, ...crew.faults },
      violations: violations.length,
    },
    violations: violations.slice(0, VIOLATIONS_SHOWN),
  }
}

async function giveCertificates(cluster: Cluster): Promise<void> {
  await issueCertificates(cluster)
  for (const node of cluster.all)
    node.ownArgs = [
      ...node.ownArgs,
      '--tls-dir',
      join(cluster.home, 'certs', `${node.kind}-${node.entry.id}`),
    ]
}

async function streamsAt({ storage }: Cluster): Promise<number> {
  const pages = await Promise.all(storage.map(async ({ url }) => (await fetch(`${url}/metrics`)).text()))
  return pages.reduce((sum, page) => sum + Number(/^dmq_http_call_streams\S* (\d+)/m.exec(page)![1]), 0)
}

async function createQueue(cluster: Cluster): Promise<void> {
  const size = { partitions: PARTITIONS, replicationFactor: 3 }
  const body = { name: QUEUE, direct: false, ...size, lockMs: LOCK_MS, backoff: 'fixed', backoffMs: 200 }
  let last: unknown
  await until(
    () => `the queue is created: ${JSON.stringify(last)}`,
    async () => {
      const answer = await cluster.write('POST', '/queues', body)
      last = answer.body
      return answer.status < 300
    },
  )
}

/** Sends the jobs that follow those in `sent`, and adds them there. No fault lasts so long that a send may fail. */
async function sendUpTo(queue: Queue<number>, end: number, sent: History['sent'][number][]): Promise<void> {
  while (sent.length < end) {
    const burst = Array.from({ length: Math.min(BURST.jobs, end - sent.length) }, (_, i) => {
      const job = sent.length + i
      return { job, isScheduled: job % 25 === 4 }
    })
    const jobs = burst.map(({ job, isScheduled }) => ({
      value: job,
      key: `${job % 1_000}`,
      delayMs: isScheduled ? job % 3_000 : undefined,
    }))
    await Promise.all([queue.sendMany(jobs), pause(BURST.everyMs)])
    sent.push(...burst)
  }
}

async function drained(cluster: Cluster): Promise<void> {
  let left: unknown
  await until(
    () => `the queue is drained: ${JSON.stringify(left)}`,
    async () => {
      const schedule = await ask(
        'GET',
        `${cluster.storage[0]!.url}/api/v1/storage/schedules/${scheduleNameOf(QUEUE)}`,
      )
      const { body: queue } = await cluster.read(`/queues/${QUEUE}`)
      left = { schedule: schedule.body, queue }
      return schedule.body.count === 0 && queue.isComplete && queue.lag === 0
    },
  )
}

async function lettersOf(cluster: Cluster): Promise<number[]> {
  const topic = `dlq.${QUEUE}`
  return readAll(await kafkaPort(cluster, await leaderOf(cluster, topic, 0)), topic, 0)
}
