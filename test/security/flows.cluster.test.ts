import assert from 'node:assert/strict'
import { after, afterEach, before, describe, test } from 'node:test'
import { queueLogConfig } from '../../src/shared/metadata/schedule-topic.ts'
import { CODECS, recompressed } from '../../src/shared/protocol/kafka/compression.ts'
import { batchWith } from '../../src/shared/protocol/kafka/records.ts'
import { PIECES, piecesBytes } from '../../src/shared/protocol/rest/copy-schemas.ts'
import { type Kind, rowNameOf, rowRecord } from '../../src/storage-node/jobs/log/job-keys.ts'
import { placingOfLink } from '../../src/storage-node/jobs/rules/table/link-rows.ts'
import { linkName, queueHashOf } from '../../src/storage-node/jobs/store/changes/flow-rows.ts'
import { until } from '../harness/until.ts'
import { failureOf, Scene } from '../queue-client/scene.ts'

const password = 'secret'
const users = {
  root: { password, roles: ['admin'] },
  operator: { password, roles: ['operator'] },
  application: { password, send: ['upper', 'lower'], work: ['upper'] },
  manager: { password, send: ['upper'], work: ['upper'], manage: ['upper'] },
  team: {
    password,
    acls: [
      { operation: 'ALL', topic: 'own*' },
      { operation: 'ALL', topic: 'dlq.own*' },
      { operation: 'ALL', group: 'own*' },
    ],
  },
} as const
type User = keyof typeof users

describe('rights on flows', () => {
  let scene: Scene
  before(async () => {
    scene = await Scene.start({ security: { users } })
    for (const name of ['upper', 'lower', 'hidden']) await scene.cluster.createQueue(name)
  })
  afterEach(() => scene.clear())
  after(() => scene?.[Symbol.asyncDispose]())

  const as = (user: User, queue = 'upper') => scene.connect({ user, password }).queue<unknown>(queue)
  async function ask(user: User, method: string, path: string, body?: object): Promise<any> {
    const url = path.startsWith('storage') ? scene.cluster.urls[0] : scene.cluster.restUrl
    const authorization = `Basic ${btoa(`${user}:${password}`)}`
    const isRaw = Buffer.isBuffer(body)
    const response = await fetch(`${url}/api/v1/${path}`, {
      method,
      headers: { authorization, ...(body && { 'content-type': isRaw ? PIECES : 'application/json' }) },
      body: isRaw ? (body as Buffer<ArrayBuffer>) : body === undefined ? null : JSON.stringify(body),
    })
    return response.status === 204 ? null : response.json()
  }

  test('a search of blocked jobs needs READ on the schedule, which has the parents', async () => {
    await as('application').send('card 4711', { id: 'searched', children: [{ queue: 'lower', value: 0 }] })
    const search = async (user: User) => as(user).jobs({ state: 'blocked', search: '4711' })
    assert.match((await failureOf(search('application'))).message, /READ.*upper\.scheduled/)
    assert.deepEqual(
      (await search('manager')).map(({ id }) => id),
      ['searched'],
    )
    await as('root').remove('searched')
  })

  test("a child's result is read with the lock of its parent or with READ on the schedule", async () => {
    as('root', 'lower').work(() => 'private')
    await as('application').send(0, { id: 'read', delay: '1d', children: [{ queue: 'lower', value: 0 }] })
    const read = (user: User, more = {}) =>
      ask(user, 'POST', 'storage/queues/upper/tracked/children', { id: 'read', ...more })
    await until('the result is there', async () => (await read('manager')).children[0].result === '"private"')
    assert.partialDeepStrictEqual((await read('operator')).children, [{ state: 'completed', result: null }])
    assert.equal((await read('application')).error?.code, 'TOPIC_AUTHORIZATION_FAILED')
    assert.equal((await read('application', { lock: 1 })).error?.code, 'LOCK_LOST')
  })

  test('a sender cannot adopt a job, whose result it would get', async () => {
    const descendants = [{ queue: 'lower', id: 'of-another', value: '0', adopts: {} }]
    const { error } = await ask('application', 'POST', 'storage/queues/upper/tracked/change', {
      changes: [{ add: { id: 'adopting', value: '0', descendants } }],
    })
    assert.match(`${error?.message}`, /READ.*lower\.scheduled/)
  })

  test('a removal spares what a handler has added to a queue that the caller may not manage, and says so', async () => {
    const [upper, lower] = [as('root'), as('root', 'lower')]
    await upper.send(0, { id: 'top', children: [{ id: 'middle', value: 0, delay: '1d' }] })
    await until('the child is there', () => upper.job('middle'))
    const descendants = ['upper', 'lower'].map(queue => ({ queue, id: 'below', value: '0' }))
    await ask('root', 'POST', 'storage/queues/upper/tracked/change', {
      changes: [{ attach: { id: 'middle', descendants } }],
    })
    await assert.rejects(as('manager').remove('top'), /descendants in the queue lower are left/)
    assert.deepEqual([await upper.job('below'), (await lower.job('below'))?.phase], [null, 'available'])
  })

  /** Restores a schedule with one record, of this kind, that is a link to a child in the queue lower. Resolves with the refusal. */
  async function restoreLink(user: User, queue: string, kind: Kind, codec = 0): Promise<any> {
    const topicName = `${queue}.scheduled`
    const config = { ...queueLogConfig(queue), 'dmq.copy.of': 'backup' }
    await ask(user, 'POST', 'metadata/topics', { topicName, numPartitions: 1, replicationFactor: 1, config })
    const child = { queue: 'lower', id: `of-${queue}` }
    const link = { ...child, parentId: 'p', parentQueue: queue, family: 900, index: 0, token: 't', round: 0 }
    const json = JSON.stringify({
      ...link,
      ifFailed: 'ignore',
      state: 'open',
      jobs: [{ ...child, value: '0' }],
    })
    const record = rowRecord(
      rowNameOf(kind, linkName(link)),
      json,
      placingOfLink(JSON.parse(json), queueHashOf(child.queue)),
    )
    const batches = [await recompressed(batchWith([record], { timestamp: Date.now() }), codec, {})]
    const body = piecesBytes([{ partition: 0, at: 0, start: 0, batches }])
    const { error } = await until('the node leads the schedule', async () => {
      const answer = await ask(user, 'POST', `storage/copies/${topicName}?of=backup`, body)
      return (answer.partitions?.[0].end === 1 || /AUTHORIZATION/.test(answer.error?.code)) && answer
    })
    await ask(user, 'PATCH', `metadata/topics/${topicName}`, {
      config: { 'dmq.copy.of': null },
    })
    await scene.connect({ user, password }).createQueue(queue)
    return error
  }

  test('only a user who manages all queues restores a schedule with flows', async () => {
    assert.equal(await restoreLink('root', 'own-1', 'link'), undefined)
    await until('its child is added', () => as('root', 'lower').job('of-own-1'))
    assert.partialDeepStrictEqual(await restoreLink('team', 'own-2', 'link'), {
      code: 'TOPIC_AUTHORIZATION_FAILED',
    })
  })

  test('a compressed batch does not hide a flow', async () => {
    assert.partialDeepStrictEqual(await restoreLink('team', 'own-6', 'link', CODECS.gzip), {
      code: 'TOPIC_AUTHORIZATION_FAILED',
    })
  })

  test('a restored record of another kind does not pass for a link', async () => {
    assert.equal(await restoreLink('team', 'own-3', 'note'), undefined)
    const [own, lower] = [as('root', 'own-3'), as('root', 'lower')]
    lower.work(() => {})
    own.work(() => {})
    await own.result(await own.send(0, { children: [{ queue: 'lower', value: 0 }] }))
    assert.equal(await lower.job('of-own-3'), null)
  })

  test('only a user who manages all queues makes a topic that exists the schedule of its queue', async () => {
    const topic = {
      topicName: 'own-4.scheduled',
      numPartitions: 1,
      config: { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' },
    }
    assert.equal((await ask('team', 'POST', 'metadata/topics', topic)).error, undefined)
    const setTarget = async (user: User, target: string | null) =>
      (
        await ask(user, 'PATCH', 'metadata/topics/own-4.scheduled', {
          config: { 'dmq.schedule.target': target },
        })
      ).error?.message
    const refusal = /forged flows.*ALTER on the cluster, or READ and WRITE on all topics/
    assert.match(await setTarget('team', ' own-4'), refusal)
    const topicConfig = { 'dmq.schedule.target': 'own-4' }
    const queue = { name: 'own-5', topic: 'own-4.scheduled', topicConfig }
    assert.match((await ask('team', 'POST', 'metadata/queues', queue)).error?.message, refusal)
    assert.equal(await setTarget('root', 'own-4'), undefined)
    assert.equal(await setTarget('team', 'own-4'), undefined)
  })

  test('a queue that holds up flows is named only to those who may know of it', async () => {
    await as('root').send(0, { children: [{ queue: 'hidden', value: 0 }] })
    await ask('root', 'DELETE', 'metadata/topics/hidden.scheduled?force=true')
    const unsent = async (user: User) =>
      (await ask(user, 'GET', 'metadata/queues/upper')).ofStatuses?.flows?.unsent
    await until('it holds them up', async () => (await unsent('root'))?.[0]?.queue === 'hidden')
    assert.deepEqual(await unsent('manager'), [{ queue: null, count: 1, reason: null }])
    const explained = JSON.stringify(await ask('manager', 'GET', 'metadata/explain/group/upper'))
    assert.match(explained, /flows wait for a queue that the caller may not see/)
    assert.doesNotMatch(explained, /hidden/)
  })
})
