import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { explainQueue } from '../../src/metadata-node/insight/explain/explain-queue.ts'
import { Image } from '../../src/shared/metadata/image.ts'
import type { QueuePartition } from '../../src/shared/protocol/rest/queue-view-schemas.ts'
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
    await scene.createOnTopic({ name: 'slow' })
    await told('slow', /^\[\{"code":"HEALTHY"[^{]*$/)
    await scene.send('slow', ['a', 'b'])
    const [job] = await scene.take('slow', 1, { worker: 'mailer-7' })
    await told('slow', /oldest unfinished job is offset 0 of slow-0: mailer-7 runs it, as attempt 1 of 5/)
    await scene.acknowledge('slow', {
      release: [{ receipt: job!.receipt, delayMs: HOUR_MS, reason: 'no route' }],
    })
    await told('slow', /attempt 2 of 5 comes at 20.*Its last failure: no route/)
  })

  test('old jobs without a worker are a finding of the cluster; a pause takes its place', async () => {
    await scene.createOnTopic({ name: 'idle', topicConfig: { 'retention.ms': '1h' } })
    await scene.send('idle', [{ value: 'a', timestamp: Date.now() - 3 * HOUR_MS }])
    const text = await told(
      'idle',
      /idle is behind by 3 hours: it has 1 available job.*no worker holds a job/,
    )
    assert.match(text, /retention of idle-0 waits at offset 0/)
    await explained('/explain', /QUEUE_LAGS.*"kind":"queue","name":"idle"/)

    await scene.write('POST', '/queues/idle/pause')
    assert.doesNotMatch(await told('idle', /dmq queue resume idle/), /QUEUE_LAGS/)
    assert.doesNotMatch(await explained('/explain', /QUEUE_PAUSED/), /QUEUE_LAGS/)
  })

  test('the limit of locks is named when it holds jobs back', async () => {
    await scene.createOnTopic({ name: 'tight', config: { 'share.partition.max.record.locks': 1 } })
    await scene.send('tight', ['a', 'b'])
    await scene.take('tight', 1)
    await told('tight', /tight-0 hands out no more jobs: 1 are running/)
  })

  test('the limit of unfinished jobs is told from a lack of memory at the leader or the coordinator', async () => {
    await scene.createOnTopic({ name: 'full' })
    await scene.send('full', ['a'])
    const view = await scene.describe('full')
    const findingsWith = (partition: Partial<QueuePartition>, isCoordinatorFull = false): string => {
      const queue = { ...view, isCoordinatorFull, partitions: [{ ...view.partitions[0]!, ...partition }] }
      const known = { queue, image: new Image(), jobs: null, refused: [], now: 0 }
      return JSON.stringify(explainQueue(known, () => []))
    }
    const short = { unfinished: 64, unfinishedMax: 64 }
    assert.doesNotMatch(findingsWith({ unfinished: 99_999 }), /LIMIT_REACHED/)
    assert.match(findingsWith({ unfinished: 100_000 }), /100000 are unfinished, which is the limit/)
    assert.match(findingsWith({ ...short, isLeaderFull: true }), /its leader has no more memory/)
    assert.match(findingsWith(short, true), /the coordinator, broker 1, has no more memory/)
  })

  test('a key that blocks many jobs is named', async () => {
    await scene.createOnTopic({ name: 'keyed', order: 'key' })
    await scene.send('keyed', [...Array(151).fill({ key: 'ada', value: 'x' }), { key: 'bob', value: 'y' }])
    await scene.take('keyed', 2)
    await told(
      'keyed',
      /150 jobs of keyed-0 wait for the key \\"ada\\".*offset 0 of keyed-0 comes first: w runs it/,
    )
  })

  test('while the topic for letters is missing, explain says so; then the letters arrive', async () => {
    await scene.createOnTopic({ name: 'mute' })
    await scene.write('DELETE', '/topics/dlq.mute')
    await scene.send('mute', ['a'])
    await scene.acknowledge('mute', { reject: [{ receipt: (await scene.take('mute', 1))[0]!.receipt }] })
    await told('mute', /mute keeps 1 dead job.*dlq.mute, does not exist/)
    await explained('/explain', /LETTERS_UNWRITTEN/)

    await scene.createOnTopic({ name: 'mute' })
    await scene.untilDead('mute', 1)
    assert.doesNotMatch(
      await told('mute', /mute has 1 dead job.*dmq queue redrive mute/),
      /LETTERS_UNWRITTEN/,
    )
    await explained('/explain', /the queue mute has 1/)
  })

  test('lost jobs and a topic that is being copied are named', async () => {
    await scene.createOnTopic({ name: 'cut' })
    await scene.send('cut', ['a', 'b'])
    await scene.atStorage('DELETE', '/records/cut?before=latest')
    await configure('cut', { 'dmq.copy.of': 'elsewhere' })
    await told('cut', /dmq topic promote cut.*2 jobs of cut got lost/)
  })

  test('a scheduler whose target takes nothing is named, and so are jobs that the target refuses', async () => {
    await scene.createOnTopic({ name: 'timed' })
    await configure('timed', { 'dmq.copy.of': 'elsewhere' })
    await scene.schedule('timed', 'x'.repeat(90), 0)
    await told('timed', /scheduled jobs are late.*timed, is being copied/)
    await configure('timed', { 'dmq.copy.of': null, 'max.message.bytes': 100 })
    await told('timed', /the topic refuses 1 scheduled job.*job \\"x{90}\\"/)
  })

  test('metrics have the jobs by state at the controller, and their outcomes at the leader', async () => {
    await scene.createOnTopic({ name: 'counted' })
    await scene.send('counted', ['a', 'b', { value: 'c', timestamp: Date.now() - HOUR_MS }, 'd'])
    await scene.schedule('counted', 'later', HOUR_MS)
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
    assert.equal(sampleOf(atLeader, 'dmq_schedule_jobs', { topic: 'counted.scheduled' }), 1)
  })
})
