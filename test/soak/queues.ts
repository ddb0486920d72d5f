import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { LINES } from 'dmq-wire/rest/record-schemas'
import { connect, type Queue } from '../../packages/dmq-queue/src/index.ts'
import { TAKES_DEAD_LETTERS } from '../../src/shared/metadata/topic-config.ts'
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
import { GROUP, type History, LOCK_MS, QUEUE, violationsIn } from './job-history.ts'
import { leaderOf, PARTITIONS, partitionsOf, startWithTopics } from './partitions.ts'
import type { Report } from './report.ts'
import { Results } from './results.ts'

const ATTEMPTS = 5
const BACKOFF_MS = 200
const BURST = { jobs: 50, everyMs: 100 }
const DELAY_TIMEOUT_MS = 30_000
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

/** `delayed`: a record that waits in the schedule of the topic. */
type Sent = { readonly job: number; readonly as: 'job' | 'scheduled' | 'event' | 'delayed' }

/**
 * Jobs are sent to a queue, and events are written to its topic, some of both for later. Workers over HTTP take all of them, and a share group takes the events. Some fail once, some always.
 * A second queue has limits, unique and repeating jobs, and a third has results. Meanwhile nodes meet the faults of the soak of records, and workers are killed, stopped and paused.
 */
export async function queues(options: QueuesOptions): Promise<Report> {
  const { seed, jobs, faultsMax, clients, losesPower, hasTls = false, tell } = options
  await using cluster = await startWithTopics({}, losesPower, hasTls ? giveCertificates : undefined)
  await createQueueAndGroup(cluster)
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
  const results = await Results.start(connection)

  const sent: Sent[] = []
  const delayed: Sent[] = []
  let parts = 0
  const sendPart = (): Promise<void> => {
    const end = Math.min(jobs, Math.ceil((++parts * jobs) / (faultsMax + 1)))
    return sendUpTo(connection.queue(QUEUE), end, sent, job => delay(cluster, job, delayed))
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
  const unfinished = await Promise.all([drained(cluster), controls.finish(), results.finish()]).then(
    () => [],
    (error: Error) => [error.message],
  )
  const streams = await streamsAt(cluster)
  await crew.stop()
  const all = [...sent, ...delayed]
  const events = all.filter(one => one.as === 'event' || one.as === 'delayed')
  const ofQueue = { sent: all, events: crew.eventsOf('http'), dead: await deadOf(cluster, QUEUE) }
  const ofGroup = { sent: events, events: crew.eventsOf('share'), dead: await deadOf(cluster, GROUP) }
  const violations = [
    ...unfinished,
    ...crew.crashes,
    ...controls.violations,
    ...results.violations,
    ...violationsIn(ofQueue),
    ...violationsIn(ofGroup).map(text => `in the share group: ${text}`),
  ]
  return {
    figures: {
      seed,
      acknowledged: sent.length,
      scheduled: sent.filter(one => one.as === 'scheduled').length,
      'delayed records': delayed.length,
      'dmq/queue': figuresOf(ofQueue),
      'share consumers': figuresOf(ofGroup),
      'streams open at the end': streams,
      'with limits': controls.figures,
      'with results': results.figures,
      faults: { ...faults, ...crew.faults },
      violations: violations.length,
    },
    violations: violations.slice(0, VIOLATIONS_SHOWN),
  }
}

function figuresOf({ events, dead }: History) {
  const count = (kind: string): number => events.filter(one => one.kind === kind).length
  return { deliveries: count('delivered'), acceptances: count('accepted'), dead: dead.size }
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

async function createQueueAndGroup(cluster: Cluster): Promise<void> {
  const write = async (method: string, path: string, body: object): Promise<void> => {
    let last: unknown
    await until(
      () => `${method} ${path}: ${JSON.stringify(last)}`,
      async () => {
        const answer = await cluster.write(method, path, body)
        last = answer.body
        return answer.status < 300 || answer.body.error?.code === 'TOPIC_ALREADY_EXISTS'
      },
    )
  }
  const retries = { attempts: ATTEMPTS, lockMs: LOCK_MS, backoff: 'fixed', backoffMs: BACKOFF_MS }
  await write('POST', '/queues', { name: QUEUE, partitions: PARTITIONS, replicationFactor: 3, ...retries })
  const letters = { topicName: `dlq.${GROUP}`, numPartitions: 1, replicationFactor: 3 }
  await write('POST', '/topics', { ...letters, config: { [TAKES_DEAD_LETTERS]: 'true' } })
  const config = {
    'share.auto.offset.reset': 'earliest',
    'share.delivery.count.limit': `${ATTEMPTS}`,
    'share.record.lock.duration.ms': `${LOCK_MS}`,
    'share.release.backoff.mode': 'fixed',
    'share.release.backoff.ms': `${BACKOFF_MS}`,
    'errors.deadletterqueue.topic.name': letters.topicName,
    'errors.deadletterqueue.copy.record.enable': 'true',
  }
  await write('PATCH', '/configs', { group: GROUP, config })
}

/** Sends the jobs that follow those in `sent`, and adds them there. No fault lasts so long that a send may fail. */
async function sendUpTo(
  queue: Queue<number>,
  end: number,
  sent: Sent[],
  delayOne: (job: number) => Promise<void>,
): Promise<void> {
  const delaying: Promise<void>[] = []
  while (sent.length < end) {
    const burst = Array.from({ length: Math.min(BURST.jobs, end - sent.length) }, (_, i): Sent => {
      const job = sent.length + i
      return { job, as: job % 3 === 0 ? 'event' : job % 25 === 4 ? 'scheduled' : 'job' }
    })
    const all = burst.map(({ job, as }) => ({ value: job, key: `${job % 1_000}`, as }))
    const jobs = all.flatMap(({ as, ...job }) =>
      as === 'event' ? [] : { ...job, delayMs: as === 'scheduled' ? job.value % 3_000 : undefined },
    )
    const events = all.flatMap(({ value, key, as }) => (as === 'event' ? queue.publish(value, { key }) : []))
    delaying.push(delayOne(-1 - sent.length))
    await Promise.all([queue.sendMany(jobs), ...events, pause(BURST.everyMs)])
    sent.push(...burst)
  }
  await Promise.all(delaying)
}

/** Asks once, since the repeat of a record that is delivered meanwhile would be a second one. It counts only if it is acknowledged. */
async function delay({ storage }: Cluster, job: number, delayed: Sent[]): Promise<void> {
  const headers = [{ name: SCHEDULE_HEADERS.delay, value: `${-job % 3_000}` }]
  const { url } = storage[(-job % 7) % storage.length]!
  const answer = await fetch(`${url}/api/v1/storage/records/${queueLogNameOf(QUEUE)}`, {
    method: 'POST',
    headers: { 'content-type': LINES },
    body: JSON.stringify({ key: `${job}`, value: `${job}`, headers }),
    signal: AbortSignal.timeout(DELAY_TIMEOUT_MS),
  })
    .then(async response => (response.ok ? JSON.parse(await response.text()) : null))
    .catch(() => null)
  if (answer?.offset !== undefined) delayed.push({ job, as: 'delayed' })
}

async function drained(cluster: Cluster): Promise<void> {
  let left: unknown
  await until(
    () => `the queue and the share group are drained: ${JSON.stringify(left)}`,
    async () => {
      const schedule = await ask(
        'GET',
        `${cluster.storage[0]!.url}/api/v1/storage/schedules/${queueLogNameOf(QUEUE)}`,
      )
      const { body: queue } = await cluster.read(`/queues/${QUEUE}`)
      const { partitions } = (await cluster.read(`/consumer-groups/${GROUP}`)).body.share
      left = { schedule: schedule.body, queue, partitions }
      const isShared =
        partitions.length === (await partitionsOf(cluster, QUEUE)).length &&
        partitions.every(({ lag, end }: { lag: number; end: number | null }) => lag === 0 && end !== null)
      const isDone = queue.isComplete && queue.lag === 0 && queue.phases.scheduled === 0
      return schedule.body.count === 0 && isDone && isShared
    },
  )
}

/** Resolves with the jobs that have a dead letter of a queue or a share group. */
async function deadOf(cluster: Cluster, name: string): Promise<Set<number>> {
  const topic = `dlq.${name}`
  return new Set(await readAll(await kafkaPort(cluster, await leaderOf(cluster, topic, 0)), topic, 0))
}
