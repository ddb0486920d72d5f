import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { DELAY_MS_MAX } from 'dmq-wire/base/due-time'
import { queueLogConfig } from '../../src/shared/metadata/schedule-topic.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { partitionOfKey } from '../../src/shared/protocol/kafka/partitioner.ts'
import { RESERVED_ID } from '../../src/shared/protocol/kafka/scheduled-record.ts'
import * as messages from '../../src/shared/protocol/peers/messages.ts'
import { ask } from '../harness/http.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch, CODECS } from '../harness/kafka/requests.ts'
import { until } from '../harness/until.ts'
import { RawTransactions } from '../kafka/raw-transactions.ts'
import { headersOf, sharedScene, valuesOf } from './delivery-scene.ts'
import { queueWithLeaderIn } from './leader-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const DAY_MS = 24 * HOUR_MS

function line(id: string, value: string | null, headers: Record<string, string | number> = {}) {
  return {
    key: id,
    value,
    headers: Object.entries(headers).map(([name, one]) => ({ name, value: `${one}` })),
  }
}

function job(id: string | Buffer, value: string | null, headers: Record<string, string | number> = {}) {
  const named = Object.entries(headers).map(([name, one]) => ({ name, value: Buffer.from(`${one}`) }))
  return { key: Buffer.from(id), value: value === null ? null : Buffer.from(value), headers: named }
}

const after = (delay: string | number) => ({ 'dmq-delay-ms': delay })

describe('scheduled records', () => {
  const shared = sharedScene(1)

  async function create(name: string, config: Record<string, string> | null = {}): Promise<string> {
    const { scene } = shared
    const topic = (topicName: string, config: object) =>
      scene.known(
        scene.write('POST', '/topics', { topicName, numPartitions: 1, replicationFactor: 1, config }),
      )
    if (config !== null) await topic(name, { 'retention.ms': '-1', ...config })
    await topic(`${name}.later`, { ...queueLogConfig(name), 'min.cleanable.dirty.ratio': '0' })
    return `${name}.later`
  }

  const show = (queueLog: string, query = '') =>
    shared.scene.atStorage('GET', `/schedules/${queueLog}?${query}`)

  test('a record of any producer reaches a topic after 40 days and not before; one of the past at once', async () => {
    const { scene } = shared
    const queueLog = await create('target')
    const now = Math.floor(scene.cluster.nodes.expiryClock.epoch())
    const jobs = [
      job('far', 'in 40 days', { ...after(40 * DAY_MS), 'dmq-key': 'ada', trace: 't' }),
      job('iso', 'in 41 days', { 'dmq-deliver-at': new Date(now + 41 * DAY_MS).toISOString() }),
      job('past', 'overdue', { 'dmq-deliver-at': now - DAY_MS }),
    ]
    assert.equal((await scene.produce(queueLog, batch(jobs, { codec: CODECS.gzip }))).errorCode, 0)
    await scene.arrived('target', 1)
    await scene.advance(40 * DAY_MS - HOUR_MS)
    assert.deepEqual(valuesOf(await scene.records('target')), ['overdue'])

    await scene.advance(2 * HOUR_MS)
    const [, far, ...more] = await scene.arrived('target', 2)
    const { 'dmq-run-id': runId, 'dmq-due-at': dueAt, ...headers } = headersOf(far!)
    assert.match(`${runId}`, /^\w+-0-\w+$/)
    assert.ok(Math.abs(Number(dueAt) - now - 40 * DAY_MS) < HOUR_MS)
    assert.deepEqual([far!.key, headers, more], ['ada', { trace: 't', 'dmq-job-id': 'far' }, []])
    await scene.advance(DAY_MS)
    assert.equal((await scene.arrived('target', 3))[2]!.value, 'in 41 days')
  })

  test('by its id a job is found, replaced, moved and cancelled; a new leader fires none of those that are gone', async () => {
    const { scene } = shared
    const queueLog = await create('changed')
    await scene.send(
      queueLog,
      ['fired', 'replaced', 'moved', 'cancelled'].map(id => line(id, id, after(id === 'fired' ? 0 : '1h'))),
    )
    await scene.send(queueLog, [line('replaced', 'replacement', after('3h')), line('cancelled', null)])
    await scene.atStorage('POST', `/schedules/${queueLog}/move`, { id: 'moved', delayMs: '2h' })
    await until('one has fired', async () => (await show(queueLog)).count === 2)
    // The tombstone of the fired job is committed before this one.
    await scene.send(queueLog, [line('unknown', null)])

    await scene.bounce(1, [queueLog])
    assert.deepEqual(valuesOf((await show(queueLog, 'limit=9')).jobs), ['moved', 'replacement'])
    assert.deepEqual(valuesOf((await show(queueLog, 'id=replaced')).jobs), ['replacement'])
    assert.deepEqual((await show(queueLog, 'id=fired')).jobs, [])
    const url = `${scene.cluster.storage[0]!.url}/api/v1/storage/schedules/${queueLog}/move`
    const missing = await until('an answer', async () => {
      const answer = await ask('POST', url, { id: 'fired', delayMs: 5 })
      return answer.status < 503 && answer
    })
    assert.equal(missing.body.error.code, 'UNKNOWN_JOB')
    assert.match(
      (await ask('POST', url, { id: 'moved', deliverAt: '2030-01-01 10:00' })).body.error.message,
      /no zone/,
    )

    await scene.advance(4 * HOUR_MS)
    assert.deepEqual(valuesOf(await scene.arrived('changed', 3)), ['fired', 'moved', 'replacement'])
  })

  test('a job that is scheduled anew while it is being appended survives its tombstone, compaction and a restart', async () => {
    const { scene } = shared
    const queueLog = await create('raced')
    // The target commits nothing while this holds.
    const target = scene.cluster.nodes.leaderOf('raced', 0)!
    const whenCommitted = target.whenCommitted.bind(target)
    const held = Promise.withResolvers<() => void>()
    target.whenCommitted = (offset, done) => held.resolve(() => whenCommitted(offset, done))
    await scene.send(queueLog, [line('id', 'first', after(0))])
    const goOn = await held.promise
    target.whenCommitted = whenCommitted
    await scene.send(queueLog, [line('id', 'second', after('30d'))])
    goOn()

    await until('the schedule is compacted', async () => {
      await scene.advance(2 * HOUR_MS)
      return !valuesOf(await scene.records(queueLog)).includes('first')
    })
    await scene.bounce(1, [queueLog])
    assert.deepEqual(valuesOf((await show(queueLog, 'id=id')).jobs), ['second'])
    await scene.advance(30 * DAY_MS)
    assert.deepEqual(valuesOf(await scene.arrived('raced', 2)), ['first', 'second'])
  })

  test('a schedule refuses what it could not deliver, and says why', async () => {
    const { scene } = shared
    const queueLog = await create('picky', { 'max.message.bytes': '1000' })
    const refusals: [ReturnType<typeof job>, RegExp][] = [
      [job('a', 'v'), /either the header dmq-deliver-at or dmq-delay-ms, and this one has neither/],
      [job('a', 'v', { ...after(1), 'dmq-deliver-at': 0 }), /has both/],
      [job('a', 'v', { 'dmq-deliver-at': 1_800_000_000 }), /looks like seconds/],
      [job('a', 'v', { 'dmq-deliver-at': '2030-01-01T10:00:00' }), /has no zone/],
      [job('a', 'v', after('400d')), /longer than a year/],
      [job('a', 'v'.repeat(1_000), after(1)), /in picky, whose max.message.bytes is 1000/],
      [job(RESERVED_ID, null), /reserved/],
    ]
    for (const [bad, message] of refusals) {
      const outcome = await scene.produce(queueLog, batch([job('good', 'v', after('1h')), bad]))
      assert.match(`${outcome.errorMessage}`, message)
      assert.deepEqual(
        outcome.recordErrors.map(({ batchIndex }) => batchIndex),
        [1],
      )
    }
    const form = { producer: { producerId: 1, producerEpoch: 0 }, isTransactional: true }
    const inTransaction = await scene.produce(queueLog, batch([job('a', 'v', after(1))], form), 'id')
    assert.equal(inTransaction.errorCode, KAFKA_ERRORS.INVALID_RECORD)
    assert.equal((await show(queueLog)).count, 0)

    const changes: [string, string, object, RegExp][] = [
      ['POST', `/topics/${queueLog}/partitions`, { numPartitions: 2 }, /a schedule .* has one/],
      [
        'PATCH',
        `/topics/${queueLog}`,
        { config: { 'cleanup.policy': 'delete' } },
        /needs cleanup.policy=compact/,
      ],
      [
        'PATCH',
        `/topics/${queueLog}`,
        { config: { 'dmq.schedule.target': queueLog } },
        /names that topic itself/,
      ],
      [
        'PATCH',
        `/topics/${queueLog}`,
        { config: { 'dmq.schedule.target': '__consumer_offsets' } },
        /begin with __/,
      ],
    ]
    for (const [method, path, body, message] of changes)
      assert.match((await scene.cluster.write(method, path, body)).body.error.message, message)
  })

  test('beyond its memory a node refuses new ids, and still takes replacements and cancels', async t => {
    const { scene } = shared
    const queueLog = await create('full')
    scene.leaveRoom(t, queueLog, 2)
    const codeOf = async (...jobs: ReturnType<typeof job>[]) =>
      (await scene.produce(queueLog, batch(jobs))).errorCode
    const later = (id: string) => job(id, 'v', after('1h'))
    assert.equal(await codeOf(later('a'), later('b')), 0)
    assert.equal(await codeOf(later('c')), KAFKA_ERRORS.POLICY_VIOLATION)
    assert.deepEqual([await codeOf(later('a'), job('b', null)), await codeOf(later('c'))], [0, 0])
    const held = scene.cluster.nodes.leaderOf(queueLog, 0)!
    await held.deleteBefore(held.highWatermark)
    assert.equal((await show(queueLog)).count, 0)
  })

  test('unique and repeating jobs share that memory; beyond it new ones are refused, and none is forgotten', async t => {
    const { scene } = shared
    const queue = await queueWithLeaderIn(scene, 'tight')
    const define = (name: string, value: string) =>
      ask('PUT', `${scene.cluster.storage[0]!.url}/api/v1/storage/schedules/tight.scheduled/repeats`, {
        name,
        value,
        cron: '0 0 29 2 *',
      })
    const send = async (id: string) => {
      const [{ error, duplicateOf }] = await queue.change([{ add: { id, value: '1', reserves: DAY_MS } }])
      return error?.code ?? (duplicateOf ? 'duplicate' : 'stored')
    }
    assert.equal(await send('a'), 'stored')
    await scene.take('tight', 1)
    scene.leaveRoom(t, 'tight.scheduled', 1)
    assert.equal((await define('first', '1')).status, 200)
    assert.equal((await define('second', '1')).body.error.code, 'SCHEDULE_FULL')
    assert.equal((await define('first', '2')).status, 200)
    assert.deepEqual([await send('a'), await send('b')], ['duplicate', 'SCHEDULE_FULL'])
    assert.match(JSON.stringify(await scene.write('GET', '/explain/group/tight')), /SCHEDULE_FULL/)
  })

  test('a clock that is set back while jobs are due makes them wait, and the scheduler does not spin', async t => {
    const { scene } = shared
    const { nodes } = scene.cluster
    const name = await create('rewound')
    await scene.send(name, [line('id', 'v', after('1h'))])
    const { broker, jobs } = nodes.running[0]!
    const { queueLog } = jobs.schedules.of(nodes.leaderOf(name, 0)!)!
    const [{ epoch }, { dueAt }] = [broker.expiryClock, (await show(name, 'id=id')).jobs[0]]
    const proofs = t.mock.method(queueLog, 'beginBatch')
    let isSetBack = false
    t.mock.method(broker.expiryClock, 'epoch', () => epoch() - (isSetBack ? 2 * HOUR_MS : 0))
    // The scheduler calls this between reading the time and its first round.
    t.mock.method(queueLog, 'followStart', () => {
      isSetBack ||= epoch() >= dueAt
    })
    await scene.advance(HOUR_MS + 60_000)
    assert.deepEqual([isSetBack, proofs.mock.callCount(), await scene.records('rewound')], [true, 0, []])
    await scene.advance(2 * HOUR_MS)
    await scene.arrived('rewound', 1)
  })

  test('a job that a node with a fast clock moves to the latest time stays a job', async () => {
    const { scene } = shared
    const { nodes } = scene.cluster
    const name = await create('latest')
    await scene.send(name, [line('id', 'v', after('1h'))])
    const limit = () => Math.floor(nodes.expiryClock.epoch()) + DELAY_MS_MAX
    const [{ broker }, earliest] = [nodes.running[0]!, limit()]
    const move = { topicId: nodes.image.topic(name)!.id, id: Buffer.from('id'), dueAt: earliest + DAY_MS }
    await until('it is moved', async () => {
      return (
        (await broker.peerClient.ask(broker.clusterView.brokerId, messages.moveScheduledJob, move))
          ?.result === 'moved'
      )
    })
    const [moved] = (await show(name, 'id=id')).jobs
    assert(moved!.dueAt >= earliest && moved!.dueAt <= limit(), `due at ${moved!.dueAt}`)
  })

  test('the marker of a transaction does not stop a schedule', async () => {
    const { scene } = shared
    const queueLog = await create('marked')
    await scene.send(queueLog, [line('id', 'v', after('1h'))])
    const client = await RawClient.connect(scene.cluster.kafkaPorts[0]!)
    const raw = new RawTransactions(client, 1)
    const owner = await raw.begin()
    const held = scene.cluster.nodes.leaderOf(queueLog, 0)!
    const { end } = held
    await until('the transaction is open', async () => (await raw.add(owner, queueLog)) === 0)
    await raw.end(owner, false)
    client.close()
    await until('the marker is there', async () => held.end > end)
    await scene.advance(2 * HOUR_MS)
    await scene.arrived('marked', 1)
  })

  test('a partition of the target that takes nothing holds up no other', async t => {
    const { scene } = shared
    const topic = { topicName: 'halved', numPartitions: 2, replicationFactor: 1 }
    await scene.known(scene.write('POST', '/topics', topic))
    const queueLog = await create('halved', null)
    const [stuck, sound] = [0, 1].map(partition => scene.cluster.nodes.leaderOf('halved', partition)!)
    const refusing = t.mock.method(stuck!, 'appendAsLeader', () => ({
      kind: 'notEnoughReplicas',
      inSync: 0,
      minIsr: 1,
    }))
    const keyOf = (partition: number) =>
      ['a', 'b', 'c', 'd'].find(key => partitionOfKey(Buffer.from(key), 2) === partition)!
    const jobs = Array.from({ length: 4_101 }, (_, i) =>
      job(`${i}`, 'v', { ...after(0), 'dmq-key': keyOf(i < 4_100 ? 0 : 1) }),
    )
    assert.equal((await scene.produce(queueLog, batch(jobs))).errorCode, 0)
    await until('the last job has come', async () => sound!.highWatermark > 0)
    refusing.mock.restore()
    await until('all have come', async () => stuck!.highWatermark >= 4_100)
  })

  test('a job that its target refuses stays, is named, and holds up no other', async () => {
    const { scene } = shared
    const queueLog = await create('keyed', { 'cleanup.policy': 'compact' })
    await scene.send(queueLog, [
      line('keyless', 'a', after(0)),
      line('keyed', 'b', { ...after(0), 'dmq-key': 'k' }),
    ])
    assert.deepEqual(valuesOf(await scene.arrived('keyed', 1)), ['b'])
    const { refused } = await until('it is named', async () => {
      const shown = await show(queueLog)
      return shown.refused.length > 0 ? shown : null
    })
    assert.equal(refused[0].id, 'keyless')
    assert.match(refused[0].reason, /every record needs one/)

    await scene.known(scene.write('PATCH', '/topics/keyed', { config: { 'cleanup.policy': 'delete' } }))
    await scene.advance(HOUR_MS)
    assert.deepEqual(valuesOf(await scene.arrived('keyed', 2)), ['b', 'a'])
  })

  test('jobs that are due wait for a target that is missing, and then all arrive in their order', async () => {
    const { scene } = shared
    const queueLog = await create('absent', null)
    const count = 9_000
    await scene.produce(
      queueLog,
      batch(Array.from({ length: count }, (_, i) => job(`${i}`, `${i}`, after(0)))),
    )
    await until('the fault is told', async () =>
      /absent, does not exist/.test((await show(queueLog)).fault ?? ''),
    )
    await scene.known(
      scene.write('POST', '/topics', { topicName: 'absent', numPartitions: 1, replicationFactor: 1 }),
    )
    await until('all have arrived', async () => (await show(queueLog)).count === 0)
    assert.equal(await scene.cluster.nodes.leaderOf('absent', 0)!.countRecords(), count)
    assert.deepEqual(
      valuesOf(await scene.records('absent')),
      Array.from({ length: 1_000 }, (_, i) => `${i}`),
    )
  })
})
