import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { READY_MAX } from 'dmq-wire/rest/job-limits'
import { sampleOf, scrape } from '../harness/exposition-format.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, QueueScene } from './queue-scene.ts'

describe('explanations and metrics of queues', () => {
  let cluster: InnerCluster
  let scene: QueueScene
  before(async () => {
    cluster = await InnerCluster.start()
    scene = new QueueScene(cluster)
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  /** Resolves with the text of all findings, once it matches. */
  function explained(path: string, expected: RegExp): Promise<string> {
    let text = ''
    return until(
      () => `${expected} in ${text}`,
      async () => {
        text = JSON.stringify((await scene.write('GET', path)).findings)
        return expected.test(text) ? text : undefined
      },
    )
  }
  const told = (queue: string, expected: RegExp) => explained(`/explain/group/${queue}`, expected)
  const configure = (topic: string, config: object) => scene.write('PATCH', `/topics/${topic}`, { config })

  test('the oldest unfinished job is named with its holder, its count and its next attempt', async () => {
    await scene.create({ name: 'slow' })
    await told('slow', /^\[\{"code":"HEALTHY"[^{]*$/)
    await scene.send('slow', ['a', 'b'])
    const [job] = await scene.take('slow', 1, { worker: 'mailer-7' })
    await told(
      'slow',
      /oldest unfinished job is the one with the id \\"0-0\\": mailer-7 runs it, as attempt 1 of 20/,
    )
    await scene.acknowledge('slow', {
      release: [{ receipt: job!.receipt, delayMs: HOUR_MS, reason: 'no route' }],
    })
    await told('slow', /attempt 2 of 20 comes at 20.*Its last failure: no route/)
  })

  test('old jobs without a worker are a finding of the cluster; a pause takes its place', async () => {
    await scene.create({ name: 'idle' })
    await scene.send('idle', [{ value: 'a', timestamp: Date.now() - 3 * HOUR_MS }])
    await told('idle', /idle is behind by 3 hours: it has 1 available job.*no worker holds a job/)
    await explained('/explain', /QUEUE_LAGS.*"kind":"queue","name":"idle"/)

    await scene.write('POST', '/queues/idle/pause')
    assert.doesNotMatch(await told('idle', /dmq queue resume idle/), /QUEUE_LAGS/)
    assert.doesNotMatch(await explained('/explain', /QUEUE_PAUSED/), /QUEUE_LAGS/)
  })

  test('the limit of locks is named when it holds jobs back', async () => {
    await scene.create({ name: 'tight', config: { 'share.partition.max.record.locks': 1 } })
    await scene.send('tight', ['a', 'b'])
    await scene.take('tight', 1)
    await told('tight', /tight hands out no more jobs: 1 are running/)
  })

  test('a key that blocks many jobs is named', async () => {
    await scene.create({ name: 'keyed', order: 'key' })
    await scene.send('keyed', [...Array(151).fill({ key: 'ada', value: 'x' }), { key: 'bob', value: 'y' }])
    await scene.take('keyed', 2)
    await told('keyed', /the key \\"ada\\" \(at max running\) has 150 waiting jobs and 1 running/)
  })

  test('while the topic for letters is missing, explain says so; then the letters arrive', async () => {
    await scene.create({ name: 'mute' })
    await scene.write('DELETE', '/topics/dlq.mute')
    await scene.send('mute', ['a'])
    await scene.acknowledge('mute', { reject: [{ receipt: (await scene.take('mute', 1))[0]!.receipt }] })
    await told('mute', /mute keeps 1 dead job.*dlq.mute, does not exist/)
    await explained('/explain', /LETTERS_UNWRITTEN/)

    await scene.create({ name: 'mute' })
    await scene.untilDead('mute', 1)
    assert.doesNotMatch(
      await told('mute', /mute has 1 dead job.*dmq queue redrive mute/),
      /LETTERS_UNWRITTEN/,
    )
    await explained('/explain', /the queue mute has 1/)
  })

  /** Writes more events than a queue without workers reads. */
  async function leaveUnread(name: string, timestamp = Date.now()): Promise<void> {
    await scene.send(name, Array(READY_MAX + 2).fill({ value: 'a', timestamp }))
    await until('two events are unread', async () => (await scene.describe(name)).unread === 2)
  }

  test('retention that waits for an unread event is named', async () => {
    await scene.create({ name: 'kept', topicConfig: { 'retention.ms': '1h' } })
    await leaveUnread('kept', Date.now() - 3 * HOUR_MS)
    await told('kept', new RegExp(`retention of kept-0 waits at offset ${READY_MAX}`))
  })

  test('events that are deleted unread, and a topic that is being copied, are named', async () => {
    await scene.create({ name: 'cut' })
    await leaveUnread('cut')
    await scene.atStorage('DELETE', '/records/cut?before=latest')
    await told('cut', /2 jobs of cut got lost/)
    await configure('cut', { 'dmq.copy.of': 'elsewhere' })
    await told('cut', /dmq topic promote cut/)
  })

  test('a scheduler whose target takes nothing is named, and so are jobs that the target refuses', async () => {
    await scene.create({ name: 'timed' })
    await configure('timed', { 'dmq.copy.of': 'elsewhere' })
    await scene.schedule('timed', 'x'.repeat(90), 0)
    await told('timed', /scheduled jobs are late.*timed, is being copied/)
    await configure('timed', { 'dmq.copy.of': null, 'max.message.bytes': 100 })
    await told('timed', /the topic refuses 1 delayed record.*job \\"x{90}\\"/)
  })

  test('metrics have the jobs by state at the controller, and their outcomes at the leader', async () => {
    await scene.create({ name: 'counted' })
    await scene.send('counted', ['a', 'b', { value: 'c', timestamp: Date.now() - HOUR_MS }, 'd'])
    await scene.atStorage('POST', '/queues/counted/tracked/change', {
      changes: [{ add: { value: 'later', delayMs: HOUR_MS } }],
    })
    await scene.kill('counted', 1)
    await scene.take('counted', 1)

    const labels = { queue: 'counted' }
    const all = await until('the figures of the queue', async () => {
      const families = await scrape(cluster)
      const states = ['available', 'running', 'scheduled', 'dead']
      const counts = states.map(state => sampleOf(families, 'dmq_queue_jobs', { ...labels, state }))
      return counts.join() === '2,1,1,1' ? families : undefined
    })
    assert.ok(sampleOf(all, 'dmq_queue_oldest_available_seconds', labels)! >= 3_600)
    const atLeader = await scrape(cluster.storage[0]!)
    const outcomes = ['delivered', 'rejected', 'died', 'accepted'].map(outcome =>
      sampleOf(atLeader, 'dmq_queue_outcomes_total', { ...labels, outcome }),
    )
    assert.deepEqual(outcomes, [2, 1, 1, 0])
    await scene.schedule('counted', 'delayed record', HOUR_MS)
    assert.equal(
      sampleOf(await scrape(cluster.storage[0]!), 'dmq_schedule_jobs', { topic: 'counted.scheduled' }),
      1,
    )
  })
})
