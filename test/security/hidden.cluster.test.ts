import assert from 'node:assert/strict'
import { Agent } from 'node:https'
import { after, before, describe, test } from 'node:test'
import { LINES } from 'dmq-wire/rest/record-schemas'
import { NEXT_TICKET } from 'dmq-wire/rest/record-writes'
import { fetch, plainFetch } from '../../src/shared/protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../src/shared/protocol/kafka/fields.ts'
import { allowing } from '../../src/shared/security/application-acls.ts'
import { SERVED_APIS } from '../../src/storage-node/kafka-api/kafka-api.ts'
import type { User } from '../harness/kafka/sasl-client.ts'
import { type Answer, METADATA, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'

/** No request of a walk has a mark, so a response that has one has told it. */
const TOPIC = 'hidden-topic'
const GROUP = 'hidden-group'
const TRANSACTION = 'hidden-transaction'
const USER = 'hidden-user'
const VALUES = { topic: '777000777', group: '54321', cluster: '888000888', quota: '999000999' }
/** The name of the topic, the group and the transactional id that the walks ask about. */
const OWN = 'app'

const BODIES: Readonly<Record<string, object>> = {
  'PATCH /configs': { group: OWN, config: { 'consumer.session.timeout.ms': '50000' }, validateOnly: true },
  'PATCH /topics/{name}': { config: { 'segment.ms': '3600000' }, validateOnly: true },
  'POST /topics/{name}/partitions': { numPartitions: 2, validateOnly: true },
  'POST /consumer-groups/{groupId}/offsets': { to: 'earliest', dryRun: true },
  'POST /plan': { action: 'lose-broker', brokerId: 101 },
}
const QUERIES: Readonly<Record<string, readonly string[]>> = {
  '/sync': ['', '?since=0'],
  '/sync/incremental': ['?since=0'],
  '/history': ['?from=1&limit=1000'],
  '/history/diff': ['?from=1&to=VERSION'],
  '/history/steps': ['?since=0'],
  '/status': ['', '?partitions=false'],
  '/trends': ['', `?topic=${OWN}`, `?group=${OWN}`],
}
const FIELDS: Readonly<Record<string, unknown>> = { resourceType: 2, acks: 1, transactionTimeoutMs: 60_000 }

/** Fills each list of a request with one item, and each text with {@link OWN}. `asksAll`: what may be null is null, which means all. */
function requestOf(fields: any, version: number, asksAll: boolean): object {
  const filled = ({ parts, initial, nullFrom }: any): unknown => {
    if (asksAll && version >= nullFrom) return null
    if (parts?.item !== undefined) return [filled(parts.item)]
    if (parts?.fields !== undefined) return requestOf(parts.fields, version, asksAll)
    return initial === '' ? OWN : initial
  }
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => [name, FIELDS[name] ?? filled(field)]),
  )
}

function apiNamed(name: string): (typeof SERVED_APIS)[number] {
  return SERVED_APIS.find(api => api.name === name)!
}

describe('what one user learns of others, and can do to them', () => {
  let cluster: SecureCluster
  let app: User
  let monitor: User
  let rival: User

  before(async () => {
    cluster = await SecureCluster.start(1, 1)
    const rule = (
      operation: 'ALTER' | 'ALTER_CONFIGS' | 'DESCRIBE',
      type: 'TOPIC' | 'GROUP' | 'CLUSTER',
      user = OWN,
    ) => allowing(`User:${user}`, operation, type, type === 'CLUSTER' ? 'kafka-cluster' : OWN)
    app = await cluster.user(OWN, { produce: [OWN], consume: [OWN] })
    rival = await cluster.user('rival', { produce: [OWN], consume: [OWN] })
    monitor = await cluster.user('monitor')
    await cluster.user(USER)
    const acls = [
      rule('ALTER', 'TOPIC'),
      rule('ALTER_CONFIGS', 'GROUP'),
      rule('DESCRIBE', 'CLUSTER', 'monitor'),
    ]
    await cluster.change('POST', '/security/acls', { acls })
    for (const topic of [OWN, TOPIC]) {
      await cluster.topic(topic)
      await cluster.change('PATCH', `/topics/${topic}`, { config: { 'retention.ms': VALUES.topic } })
    }
    await cluster.change('PATCH', '/configs', {
      group: GROUP,
      config: { 'consumer.session.timeout.ms': VALUES.group },
    })
    await cluster.change('PATCH', '/configs', { config: { 'log.retention.ms': VALUES.cluster } })
    await setQuota(USER, `producer_byte_rate=${VALUES.quota}`)
    await useBothTopics()
    for (const topic of [OWN, TOPIC]) {
      const path = `/subjects/${topic}-value/versions`
      assert.equal(
        (await cluster.ask(cluster.nodes.storage[0]!, 'POST', path, { schema: '"int"' })).status,
        200,
      )
    }
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  async function setQuota(user: string, ...limits: string[]): Promise<void> {
    const { code, err } = await cluster.dmq(['quota', 'set', '--user', user, ...limits], cluster.admin)
    assert.equal(code, 0, err)
    await cluster.known()
  }

  /** The administrator gives the user's group and transaction, and the hidden ones, both topics. */
  async function useBothTopics(): Promise<void> {
    const client = await cluster.connect(cluster.admin)
    const ask = (name: string, version: number, request: object): Promise<any> =>
      until(`${name} succeeds`, async () => {
        const response = await client.ask(apiNamed(name), version, request as never)
        return !/"(errorCode|partitionErrorCode)":[1-9]/.test(JSON.stringify(response)) && response
      })
    const names = [OWN, TOPIC]
    const unset = { instanceId: null, rackId: null, serverAssignor: null, subscribedTopicRegex: null }
    for (const keyType of [0, 1]) await ask('FindCoordinator', 1, { key: OWN, keyType })
    for (const groupId of [OWN, GROUP]) {
      const partitions = [{ partitionIndex: 0, committedOffset: 0 }]
      await ask('OffsetCommit', 2, {
        groupId,
        generationId: -1,
        memberId: '',
        topics: names.map(name => ({ name, partitions })),
      })
      const member = {
        groupId,
        memberId: 'member',
        memberEpoch: 0,
        rebalanceTimeoutMs: 60_000,
        topicPartitions: [],
      }
      await ask('ConsumerGroupHeartbeat', 1, { ...member, ...unset, subscribedTopicNames: names })
    }
    for (const transactionalId of [OWN, TRANSACTION]) {
      const producer = await ask('InitProducerId', 0, { transactionalId, transactionTimeoutMs: 600_000 })
      const topics = names.map(name => ({ name, partitions: [0] }))
      await ask('AddPartitionsToTxn', 0, { ...producer, transactionalId, topics })
    }
    client.close()
  }

  /** Returns the responses of all routes in the OpenAPI documents, by request. */
  async function walkRest(user: User, methods: RegExp): Promise<Map<string, string>> {
    const responses = new Map<string, string>()
    const { version } = await cluster.change('GET', '/brokers')
    const agent = new Agent({ keepAlive: true })
    for (const node of cluster.nodes.all) {
      const { paths } = (await cluster.ask(node, 'GET', '/openapi.json')).body
      for (const [route, operations] of Object.entries<object>(paths))
        for (const method of Object.keys(operations).map(name => name.toUpperCase())) {
          if (!methods.test(method)) continue
          const short = route.replace(/^\/api\/v1\/\w+/, '')
          const path = route
            .replace('{brokerId}', '101')
            .replace('/schemas/ids/{id}', '/schemas/ids/1')
            .replace(/\{(id|partition|firstOffset)\}/g, '0')
            .replace(/\{\w+\}/g, OWN)
          const body = /POST|PUT|PATCH/.test(method) ? (BODIES[`${method} ${short}`] ?? {}) : undefined
          for (const query of QUERIES[short] ?? ['']) {
            const { text } = await cluster.ask(node, method, path + query.replace('VERSION', version), body, {
              user,
              agent,
            })
            responses.set(`${method} ${route}${query}`, text)
          }
        }
    }
    agent.destroy()
    return responses
  }

  /** Returns the responses of all served APIs, in their oldest and newest versions, by request. */
  async function walkKafka(user: User, apis: RegExp): Promise<Map<string, string>> {
    const responses = new Map<string, string>()
    const client = await cluster.connect(user)
    for (const api of SERVED_APIS.filter(({ name }) => !name.startsWith('Sasl') && apis.test(name)))
      for (const version of [api.name === 'Produce' ? 3 : api.versions.min, api.versions.max])
        for (const asksAll of [false, true]) {
          const response = await client.ask(
            api,
            version,
            requestOf(api.requestFields, version, asksAll) as never,
          )
          const text = JSON.stringify(response, (_, value) =>
            value?.type === 'Buffer'
              ? Buffer.from(value.data).toString('latin1')
              : typeof value === 'bigint'
                ? `${value}`
                : value,
          )
          responses.set(`${api.name} ${version}${asksAll ? ' for all' : ''}`, text)
        }
    client.close()
    return responses
  }

  function told(responses: ReadonlyMap<string, string>, marks: readonly string[]): string[] {
    return [...responses].flatMap(([request, text]) =>
      marks
        .filter(mark => new RegExp(`(?<![\\w.])${mark}(?!\\w)`).test(text))
        .map(mark => `${request}: ${mark}`),
    )
  }

  test('no REST route and no Kafka API tells a name or a config that its caller may not see', async () => {
    const values = Object.values(VALUES)
    const marks = [TOPIC, GROUP, TRANSACTION, USER, ...values]
    const ofAdmin = await walkRest(cluster.admin, /GET/)
    for (const mark of marks) assert.notDeepEqual(told(ofAdmin, [mark]), [], `the walk can find ${mark}`)

    // DESCRIBE on the cluster tells the names of topics, groups and users, as in Kafka.
    const ofMonitor = [...(await walkRest(monitor, /./)), ...(await walkKafka(monitor, /./))]
    assert.deepEqual(told(new Map(ofMonitor), [TRANSACTION, ...values]), [])

    // Looking comes first, because the other requests end the user's transaction.
    const looking = [
      ...(await walkRest(app, /GET/)),
      ...(await walkKafka(app, /Describe|List|Fetch|Metadata/)),
    ]
    assert.deepEqual(told(new Map(looking), marks), [])
    const changing = [...(await walkRest(app, /POST|PATCH|DELETE/)), ...(await walkKafka(app, /./))]
    assert.deepEqual(told(new Map(changing), marks), [])
  })

  test('brokers: health, which names topics when a disk fills, needs DESCRIBE on the cluster', async () => {
    const healthFor = async (user: User): Promise<unknown> =>
      (await cluster.ask(cluster.nodes.metadata[0]!, 'GET', `${METADATA}/brokers`, undefined, { user })).body
        .brokers[0].health
    await until('a heartbeat has told the health', () => healthFor(monitor))
    assert.equal(await healthFor(app), null)
  })

  test('whole metadata: a viewer reads it, until one topic is denied to it', async () => {
    const user = await cluster.user('watcher', {}, { roles: ['viewer'] })
    const get = (path: string): Promise<Answer> =>
      cluster.ask(cluster.nodes.metadata[0]!, 'GET', METADATA + path, undefined, { user })
    assert.equal((await get('/sync')).status, 200)
    const acls = [{ ...allowing('User:watcher', 'ALL', 'TOPIC', 'hidden-*'), permission: 'DENY' }]
    await cluster.change('POST', '/security/acls', { acls })
    assert.equal((await get('/sync')).status, 403)
    // The health of a broker may name any topic, as soon as it has watched its disk for long enough.
    const { brokers, ...rest } = (await get('/cluster')).body
    const withoutHealth = { ...rest, brokers: brokers.map((broker: object) => ({ ...broker, health: null })) }
    assert.doesNotMatch(JSON.stringify(withoutHealth), /hidden-topic/)
  })

  test('fetch session: another user can neither use nor close it', async () => {
    const [own, other] = [await cluster.connect(app), await cluster.connect(rival)]
    const topics = [
      {
        name: OWN,
        topicId: NO_UUID,
        partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }],
      },
    ]
    const request = (sessionId: number, sessionEpoch: number): never =>
      ({
        ...plainFetch,
        maxWaitMs: 0,
        minBytes: 0,
        maxBytes: 1_000,
        sessionId,
        sessionEpoch,
        topics,
      }) as never
    const { sessionId } = await own.ask(fetch, 12, request(0, 0))
    assert.notEqual(sessionId, 0)
    assert.equal(
      (await other.ask(fetch, 12, request(sessionId, 1))).errorCode,
      KAFKA_ERRORS.FETCH_SESSION_ID_NOT_FOUND,
    )
    await other.ask(fetch, 12, request(sessionId, -1))
    assert.equal((await own.ask(fetch, 12, request(sessionId, 1))).errorCode, KAFKA_ERRORS.NONE)
    for (const client of [own, other]) client.close()
  })

  test('Idempotency-Key: the same key of two users names two requests', async () => {
    const patch = (user: User, ms: string): Promise<Answer> =>
      cluster.ask(
        cluster.nodes.metadata[0]!,
        'PATCH',
        `${METADATA}/configs`,
        { group: OWN, config: { 'consumer.session.timeout.ms': ms } },
        { user, headers: { 'idempotency-key': 'deploy-1' } },
      )
    assert.equal((await patch(app, '50000')).status, 200)
    assert.equal((await patch(cluster.admin, '51000')).status, 200)
    assert.equal((await patch(app, '50000')).headers['idempotency-replayed'], 'true')
    assert.match((await patch(app, '52000')).body.error.message, /^Idempotency-Key "deploy-1" came before/)
    assert.equal((await cluster.change('GET', '/history?limit=1')).entries[0].idempotencyKey, 'deploy-1')
  })

  /** Goes through the metadata node, which passes the request on. One record is one line of JSON. */
  function write(user: User, topic: string, query: string, record?: object): Promise<Answer> {
    const asker = { user, headers: { 'content-type': LINES } }
    return cluster.ask(
      cluster.nodes.metadata[0]!,
      'POST',
      `${METADATA}/records/${topic}${query}`,
      record,
      asker,
    )
  }

  test('write ticket: is refused to another user, also without its proof', async () => {
    const ticket: string = (await write(app, OWN, '?ticket=new')).headers[NEXT_TICKET]
    for (const stolen of [ticket, ticket.split('.').slice(0, 4).join('.')])
      assert.match(
        (await write(rival, OWN, `?ticket=${stolen}`, { value: 'x' })).text,
        /not given to User:rival/,
      )
    assert.match((await write(app, OWN, `?ticket=${ticket}`, { value: 'x' })).text, /"offset"/)
  })

  test('quota: a user that has used it up over REST gets 429 for writes and no more records, and others are served', async () => {
    await cluster.topic('metered')
    const user = await cluster.user('greedy', { produce: ['metered'], consume: ['metered'] })
    await setQuota('greedy', 'producer_byte_rate=10', 'consumer_byte_rate=10')
    const record = { value: 'x'.repeat(10_000) }
    assert.equal((await write(user, 'metered', '', record)).status, 200)
    const refused = await write(user, 'metered', '', record)
    assert.equal(refused.body.error.code, 'THROTTLING_QUOTA_EXCEEDED')
    assert.ok(Number(refused.headers['retry-after']) > 5)
    assert.match((await write(cluster.admin, 'metered', '', record)).text, /"offset":1\b/)

    const read = (query: string): Promise<Answer> =>
      cluster.ask(cluster.nodes.storage[0]!, 'GET', `/api/v1/storage/records/metered${query}`, undefined, {
        user,
      })
    // The first fetch brings the two records, and uses up the quota. A live read would bring the third too.
    assert.match((await read('')).text, /"offset":1\b/)
    await write(cluster.admin, 'metered', '', record)
    assert.doesNotMatch((await read('?from=0:2&live=true&maxMs=300')).text, /"value"/)
  })
})
