// The node has 200,000 partitions. It must not stall: a controller that misses its heartbeats is deposed, and anybody may send a GET.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { REGISTRY } from '../../../src/metadata-node/rest-api/clients/registry.ts'
import { REVOCATIONS_AT_ONCE } from '../../../src/shared/protocol/rest/security-schemas.ts'
import { USERS_AT_ONCE } from '../../../src/shared/protocol/rest/user-backup-schemas.ts'
import { allowing } from '../../../src/shared/security/application-acls.ts'
import { Cluster } from '../../harness/cluster.ts'
import type { NodeProcess } from '../../harness/node-process.ts'
import { limitMs, Stalls } from '../../harness/stalls.ts'

const BROKERS = [101, 102, 103, 104, 105, 106]
const LARGE = 10_000

let cluster: Cluster
let node: NodeProcess
let stalls: Stalls
let login: Record<string, string> = {}

before(async () => {
  const args = ['--session-timeout-ms', '3600000', '--leader-balance-delay-ms', '0']
  cluster = await Cluster.prepare({ metadata: 1, storage: 0, args })
  node = cluster.metadata[0]!
  stalls = Stalls.start(node, cluster.home)
  await cluster.ready()
  for (const [i, brokerId] of BROKERS.entries())
    await assertSucceeds('POST', '/brokers', {
      brokerId,
      host: 'localhost',
      port: 20_000 + i,
      rack: 'abc'[i % 3],
    })
  for (let i = 0; i < 15; i++) await assertSucceeds('POST', '/topics', topic(`large-${i}`, LARGE))
  for (let i = 0; i < 1_000; i++) await assertSucceeds('POST', '/topics', topic(`small-${i}`, 50))
})

after(() => cluster?.[Symbol.asyncDispose]())

function topic(topicName: string, numPartitions: number): object {
  return { topicName, numPartitions, replicationFactor: 3 }
}

type Asked = { readonly status: number; readonly text: string }

/** Like {@link cluster.write}, but returns only text: parsing 50 MB would take too long. */
async function ask(method: string, path: string, body?: unknown): Promise<Asked> {
  const headers = { 'content-type': 'application/json', ...login }
  const sent = body === undefined ? { headers: login } : { body: JSON.stringify(body), headers }
  const response = await fetch(`${node.url}${path}`, { method, ...sent })
  return { status: response.status, text: await response.text() }
}

async function assertSucceeds(method: string, path: string, body?: unknown): Promise<void> {
  const { status, text } = await ask(method, `/api/v1/metadata${path}`, body)
  assert.ok(status < 300, `${method} ${path}: ${status} ${text.slice(0, 500)}`)
}

const tried = new Set<string>()

type Request = {
  /** Path with its parameters filled in. It differs for each attempt if the first one changes the thing that it names. */
  readonly at?: (attempt: number) => string
  readonly body?: (attempt: number) => unknown
  readonly status?: number
  /** Prepares another attempt. */
  readonly again?: () => Promise<unknown>
}

const M = '/api/v1/metadata'

/** Checks one operation. `operation`: its method and path, as in the OpenAPI document. */
async function isTried(operation: string, { at, body, status = 200, again }: Request = {}): Promise<void> {
  const [method = '', path = ''] = operation.split(' ')
  tried.add(operation)
  const work = async (attempt: number): Promise<void> => {
    if (attempt > 0) await again?.()
    const url = at === undefined ? path : `${path.startsWith(M) ? M : ''}${at(attempt)}`
    const answer = await ask(method, url, body?.(attempt))
    assert.equal(answer.status, status, `${method} ${url}: ${answer.text.slice(0, 500)}`)
  }
  await stalls.isQuick(operation, work)
}

/** Reads, by operation: the paths to try for each. */
const READS: Record<string, readonly string[]> = {
  'GET /health/live': ['/health/live'],
  'GET /health/ready': ['/health/ready'],
  'GET /health/voter': ['/health/voter'],
  'GET /metrics': ['/metrics'],
  'GET /api/v1/metadata/controller': ['/controller'],
  'GET /api/v1/metadata/cluster': ['/cluster'],
  'GET /api/v1/metadata/cluster/summary': ['/cluster/summary'],
  'GET /api/v1/metadata/topics': ['/topics?limit=10000', '/topics?limit=1&after=z'],
  'GET /api/v1/metadata/topics/{name}': ['/topics/large-0', '/topics/small-0'],
  'GET /api/v1/metadata/topics/{name}/partitions/{id}': ['/topics/large-0/partitions/1'],
  'GET /api/v1/metadata/topics/{name}/partitions/{id}/leader': ['/topics/large-0/partitions/1/leader'],
  'GET /api/v1/metadata/brokers': ['/brokers', '/brokers?limit=1'],
  'GET /api/v1/metadata/brokers/{brokerId}': ['/brokers/101'],
  'GET /api/v1/metadata/brokers/{brokerId}/drain': ['/brokers/101/drain'],
  'GET /api/v1/metadata/brokers/{brokerId}/decommission': ['/brokers/101/decommission'],
  'GET /api/v1/metadata/reassignments': ['/reassignments'],
  'GET /api/v1/metadata/reassignments/throttle': ['/reassignments/throttle'],
  'GET /api/v1/metadata/rebalance': ['/rebalance'],
  'GET /api/v1/metadata/features': ['/features'],
  'GET /api/v1/metadata/quotas': ['/quotas'],
  'GET /api/v1/metadata/configs': ['/configs'],
  'GET /api/v1/metadata/tiers': ['/tiers'],
  'GET /api/v1/metadata/tiers/claim': ['/tiers/claim'],
  'GET /api/v1/metadata/sync': ['/sync', '/sync?since=1', '/sync?since=1000&form=commands'],
  'GET /api/v1/metadata/sync/incremental': ['/sync/incremental?sinceVersion=1000'],
  'GET /api/v1/metadata/sync/hash': ['/sync/hash?version=5'],
  'GET /api/v1/metadata/sync/snapshot': ['/sync/snapshot'],
  'GET /api/v1/metadata/sync/status': ['/sync/status'],
  'GET /api/v1/metadata/sync/consistency': ['/sync/consistency'],
  'GET /api/v1/metadata/history': [
    '/history?limit=1000',
    '/history?topic=large-0&limit=1000',
    '/history?broker=101',
  ],
  'GET /api/v1/metadata/history/diff': ['/history/diff?from=1000&to=1020'],
  'GET /api/v1/metadata/history/steps': ['/history/steps?since=0'],
  'GET /api/v1/metadata/overview': ['/overview'],
  'GET /api/v1/metadata/explain': ['/explain'],
  'GET /api/v1/metadata/servers': ['/servers'],
  'GET /api/v1/metadata/quorum': ['/quorum'],
  'GET /api/v1/metadata/trends': ['/trends'],
  'GET /api/v1/metadata/figures/topics': ['/figures/topics?sort=trouble&limit=1000'],
  'GET /api/v1/metadata/figures/groups': ['/figures/groups'],
  'GET /api/v1/metadata/security/rights': ['/security/rights?topic=large-0'],
  'GET /api/v1/metadata/topics/{name}/configs': ['/topics/large-0/configs'],
  'GET /api/v1/metadata/explain/partition/{topic}/{id}': ['/explain/partition/large-0/1'],
  'GET /api/v1/metadata/explain/broker/{brokerId}': ['/explain/broker/101'],
}

async function allReads(): Promise<void> {
  for (const [operation, paths] of Object.entries(READS))
    for (const path of paths) await isTried(operation, { at: () => path })
}

/** Moves all partitions of a large topic to four brokers each. No partition has replicas on all four already. */
function moves(attempt: number): object[] {
  return Array.from({ length: LARGE }, (_, partition) => ({
    topic: `large-${attempt}`,
    partition,
    replicas: [106, 105, 104, 103],
  }))
}

test('the documentation of all endpoints is made once, in steps', async () => {
  // There is only one first time, so this limit leaves more room.
  assert.ok((await stalls.longestDuring(() => ask('GET', '/openapi.json'))) < 3 * limitMs())
})

test('reads', allReads)

test('events', async () => {
  tried.add(`GET ${M}/events`)
  await stalls.isQuick('events', async () => {
    for await (const piece of (await fetch(`${node.url}${M}/events`)).body!)
      return assert.match(Buffer.from(piece).toString(), /verdict/)
  })
})

test('plans', async () => {
  for (const plan of [
    { action: 'lose-broker', brokerId: 101 },
    { action: 'lose-rack', rack: 'a' },
    { action: 'drain', brokerId: 101 },
    { action: 'decommission', brokerId: 101 },
    { action: 'create-topic', topic: topic('new', LARGE) },
    { action: 'reassign', reassignments: moves(0) },
  ])
    await isTried(`POST ${M}/plan`, {
      body: () => plan,
    })
  await isTried(`POST ${M}/plan`, {
    body: () => ({ action: 'remove-broker', brokerId: 101, force: true }),
    status: 409,
  })
  await isTried(`POST ${M}/rebalance`, { body: () => ({ dryRun: true }) })
})

test('topics', async () => {
  await isTried(`POST ${M}/topics`, { body: attempt => topic(`new-${attempt}`, LARGE), status: 201 })
  await isTried(`POST ${M}/topics/{name}/partitions`, {
    at: () => '/topics/new-0/partitions',
    body: attempt => ({ numPartitions: (attempt + 2) * LARGE }),
  })
  const patches = [
    (attempt: number) => ({ config: { 'retention.ms': 1_000 + attempt } }),
    (attempt: number) => ({ config: { 'min.insync.replicas': 1 + (attempt % 2) } }),
  ]
  for (const body of patches) await isTried(`PATCH ${M}/topics/{name}`, { at: () => '/topics/new-0', body })
  await isTried(`PATCH ${M}/topics/{name}`, {
    at: attempt => `/topics/large-${attempt}`,
    body: () => ({ replicationFactor: 2 }),
  })
  await isTried(`DELETE ${M}/topics/{name}`, {
    at: attempt => (attempt === 0 ? '/topics/new-0' : `/topics/large-${15 - attempt}`),
    status: 204,
  })
})

test('what nodes report', async () => {
  const partitions = (count: number) =>
    Array.from({ length: count }, (_, partition) => ({ topic: 'large-0', partition }))
  const head = { nodeId: 101, timestamp: Date.now(), metadataVersion: 1 }
  await isTried(`POST ${M}/isr-status-batch`, {
    body: () => ({
      ...head,
      isrUpdates: partitions(2_000).map(each => ({
        ...each,
        brokerId: 101,
        updateType: 'PARTITION_BECAME_FOLLOWER',
      })),
    }),
  })
  await isTried(`POST ${M}/storage-controller-heartbeat`, {
    body: () => ({
      ...head,
      partitions: partitions(5_000).map(each => ({ ...each, role: 'FOLLOWER', leo: 0, lag: 0 })),
    }),
  })
  const { brokerEpoch } = JSON.parse((await ask('GET', `${M}/brokers/101`)).text)
  await isTried(`POST ${M}/producer-ids`, { body: () => ({ brokerId: 101, brokerEpoch }) })
  await isTried(`POST ${M}/tiers/claim`, { status: 204 })
  let changes = await aloneInSync()
  await isTried(`POST ${M}/partitions/alter`, {
    body: () => changes,
    again: async () => {
      changes = await aloneInSync()
    },
  })
})

/** Changes that broker 101 reports for the partitions that it leads: it takes all others out of the ISRs. The next attempt puts them back. */
async function aloneInSync(): Promise<object> {
  const { brokers } = JSON.parse((await ask('GET', `${M}/brokers`)).text)
  const epochs = new Map<number, number>(brokers.map((each: any) => [each.brokerId, each.brokerEpoch]))
  const { partitions } = JSON.parse((await ask('GET', `${M}/topics/large-1`)).text)
  const led = partitions.filter(({ leader }: any) => leader === 101)

  const changes = led.map(({ id, leaderEpoch, partitionEpoch, replicas, isr }: any) => ({
    topic: 'large-1',
    partition: id,
    leaderEpoch,
    partitionEpoch,
    newIsr: (isr.length > 1 ? [101] : replicas).map((brokerId: number) => ({
      brokerId,
      brokerEpoch: epochs.get(brokerId),
    })),
  }))

  return { brokerId: 101, brokerEpoch: epochs.get(101), changes }
}

test('moves', async () => {
  await isTried(`POST ${M}/reassignments`, { body: moves })
  await isTried(`DELETE ${M}/reassignments/{topic}/{partition}`, {
    at: attempt => `/reassignments/large-0/${9_000 + attempt}`,
    status: 204,
  })
  await isTried(`PATCH ${M}/reassignments/throttle`, { body: attempt => ({ movesMax: 20 + attempt }) })
  await isTried(`PATCH ${M}/configs`, {
    body: attempt => ({ config: { 'log.retention.ms': 1_000 + attempt } }),
  })
  await isTried(`POST ${M}/changes`, {
    body: attempt => ({
      changes: Array.from({ length: 500 }, (_, i) => ({
        method: 'POST',
        path: '/topics',
        body: { topicName: `together-${attempt}-${i}`, numPartitions: 1, replicationFactor: 1 },
      })),
    }),
  })
  await isTried(`PATCH ${M}/quotas`, {
    body: attempt => ({ clientId: 'a', limits: { producer_byte_rate: 1 + attempt } }),
  })
  const rebalance = () => ask('POST', `${M}/rebalance`, {})
  await isTried(`POST ${M}/rebalance`, { body: () => ({}) })
  await isTried(`DELETE ${M}/rebalance`, { again: rebalance, status: 204 })
})

test('brokers that go', async () => {
  await isTried(`POST ${M}/brokers/{brokerId}/drain`, {
    at: () => '/brokers/101/drain',
    again: () => ask('DELETE', `${M}/brokers/101/drain`),
  })
  await isTried(`DELETE ${M}/brokers/{brokerId}/drain`, {
    at: () => '/brokers/101/drain',
    again: () => ask('POST', `${M}/brokers/101/drain`),
  })
  await isTried(`POST ${M}/brokers/{brokerId}/decommission`, {
    at: () => '/brokers/101/decommission',
    again: () => ask('DELETE', `${M}/brokers/101/drain`),
  })
  const beat = (brokerId: number, fields = {}) => ({
    brokerId,
    timestamp: Date.now(),
    metadataVersion: 0,
    ...fields,
  })
  await isTried(`POST ${M}/heartbeat/{brokerId}`, {
    at: () => '/heartbeat/102',
    body: () => beat(102, { wantFence: true }),
    again: () => ask('POST', `${M}/heartbeat/102`, beat(102)),
  })
  await allReads()
  for (const type of ['PREFERRED', 'UNCLEAN'])
    await isTried(`POST ${M}/elections`, { body: () => ({ type }) })
  await isTried(`DELETE ${M}/brokers/{brokerId}`, { at: () => '/brokers/102', status: 409 })
  await isTried(`POST ${M}/brokers`, {
    body: attempt => ({ brokerId: 200 + attempt, host: 'localhost', port: 21_000 + attempt }),
    status: 201,
  })
  await isTried(`POST ${M}/features`, {
    body: () => ({ features: { 'metadata.version': 1 }, validateOnly: true }),
    status: 409,
  })
})

test('commands that read', async () => {
  for (const command of [
    ['cluster'],
    ['topic', 'list'],
    ['topic', 'describe', 'large-1'],
    ['broker', 'list'],
    ['broker', 'describe', '101'],
    ['reassign', 'list'],
    ['quorum'],
    ['history'],
    ['explain', 'broker', '101'],
  ])
    await stalls.isQuick(`dmq ${command.join(' ')}`, () => cluster.dmq(...command))
})

/** Requests between nodes of one cluster, with a proof of its key. Their cost does not grow with the number of partitions. */
const AMONG_NODES = [
  ...['vote', 'append', 'snapshot', 'timeout-now', 'members', 'transfer'].map(
    name => `POST /api/v1/raft/${name}`,
  ),
  'GET /api/v1/raft/status',
  'DELETE /api/v1/raft/members/{id}',
  `GET ${M}/security/report`,
  `GET ${M}/processes`,
  ...['heartbeat', 'storage-heartbeat', 'sync', 'tiers/commits', 'tiers/sweeps', 'tiers/ties'].map(
    name => `POST ${M}/${name}`,
  ),
]

/** Requests that this node passes on to storage nodes. `test/cluster/queue-stalls.cluster.test.ts` has the heaviest of queues. */
const OF_STORAGE_NODES = [
  ...REGISTRY.map(({ method, prefix, path }) => `${method} ${prefix}${path.replace(/:(\w+)/g, '{$1}')}`),
  ...['GET', 'POST', 'DELETE'].map(method => `${method} ${M}/records/{topic}`),
  `GET ${M}/topics/{name}/logs`,
  `POST ${M}/topics/{name}/partitions/{id}/lost-transactions/{firstOffset}`,
  `GET ${M}/reassignments/copies`,
  `POST ${M}/tiers/move`,
  `GET ${M}/explain/group/{groupId}`,
  ...['consumer-groups', 'transactions', 'consumer-groups/{groupId}', 'transactions/{transactionalId}'].map(
    path => `GET ${M}/${path}`,
  ),
  `POST ${M}/consumer-groups/{groupId}/offsets`,
  ...[
    '',
    '/{groupId}',
    '/{groupId}/jobs',
    '/{groupId}/letters',
    '/{groupId}/reasons',
    '/{groupId}/job',
    '/{groupId}/outcomes',
    '/{groupId}/search',
    '/{groupId}/flow',
    '/{groupId}/keys',
  ].map(path => `GET ${M}/queues${path}`),
  ...[
    'pause',
    'resume',
    'redrive',
    'purge',
    'retry',
    'remove',
    'limits',
    'keys',
    'change-jobs',
    'flow/cancel',
    'tracked/read',
    'tracked/change',
  ].map(verb => `POST ${M}/queues/{groupId}/${verb}`),
  ...['', '/repeats'].map(path => `GET ${M}/schedules/{topic}${path}`),
  ...['run', 'stop', 'pause', 'resume'].map(verb => `POST ${M}/schedules/{topic}/repeats/${verb}`),
  // These two also make the commands of the routes for topics and configs, which are tried here.
  `POST ${M}/queues`,
  `DELETE ${M}/queues/{groupId}`,
  ...['consumer-groups/{groupId}', 'transactions/{transactionalId}'].map(path => `DELETE ${M}/${path}`),
]

/** Requests that this node passes on to the issuer of single sign-on. */
const OF_THE_ISSUER = ['browser', 'browser/token', 'device', 'device/token'].map(
  path => `POST ${M}/security/sso/${path}`,
)

test('users and rights', async () => {
  const S = `${M}/security`
  const rules = (from: number) => ({
    acls: Array.from({ length: 500 }, (_, i) =>
      allowing(i % 2 === 0 ? 'Role:team' : `User:u${i}`, 'READ', 'TOPIC', `t${from + i}*`),
    ),
  })
  for (let from = 0; from < LARGE; from += 500) await assertSucceeds('POST', '/security/acls', rules(from))
  for (let i = 0; i < 500; i++)
    await assertSucceeds('POST', '/security/users', { name: `u${i}`, roles: ['team'], secret: false })
  const at = (attempt: number) => `/security/users/u${attempt}`
  await isTried(`PATCH ${S}/revocations`, {
    body: attempt => ({
      add: Array.from({ length: REVOCATIONS_AT_ONCE }, (_, i) => ({
        type: 'disabledUser',
        id: `gone-${attempt}-${i}`,
      })),
    }),
    status: 200,
  })
  for (const path of ['', '/acls', '/acls/suggestions', '/roles', '/users', '/login', '/revocations', '/sso'])
    await isTried(`GET ${S}${path}`)
  await isTried(`GET ${S}/users/{user}`, { at })
  await isTried(`GET ${M}/explain/access/{user}`, {
    at: () => '/explain/access/u1?resourceType=TOPIC&resourceName=t1',
  })
  await isTried(`POST ${S}/acls`, { body: attempt => rules(LARGE + 500 * attempt) })
  await isTried(`POST ${S}/acls/delete`, {
    body: attempt => ({
      filters: Array.from({ length: 100 }, (_, i) => ({
        principal: `User:u${101 + 2 * attempt + 1_000 * i}`,
      })),
    }),
  })
  await isTried(`PATCH ${S}/users/{user}`, { at, body: () => ({ password: 'a chosen password' }) })
  await isTried(`PATCH ${S}/scram`, {
    body: () => ({ name: 'u0', credentials: { 'SCRAM-SHA-256': { iterations: 4_096, verifier: 'a.b.c' } } }),
    status: 204,
  })
  await isTried(`DELETE ${S}/users/{user}`, { at, status: 204 })
  await isTried(`PATCH ${S}`, { body: () => ({ rights: 'logged' }) })
  await isTried(`POST ${S}/users`, {
    body: attempt => ({ name: `new${attempt}`, password: 'a chosen password', roles: ['admin'] }),
    status: 201,
  })

  const withToken = async () => {
    login = { authorization: `Basic ${btoa('new0:a chosen password')}` }
    await isTried(`POST ${S}/login`, { body: () => ({}), status: 201 })
    login = { authorization: `Bearer ${JSON.parse((await ask('POST', `${S}/login`, {})).text).token}` }
  }
  await isTried(`DELETE ${S}/cookie`, { status: 204 })
  await withToken()
  await isTried(`GET ${S}/backup`)
  await isTried(`POST ${S}/backup`, {
    body: attempt => ({
      users: Array.from({ length: USERS_AT_ONCE }, (_, i) => ({
        name: `restored-${attempt}-${i}`,
        roles: [],
        credentials: {},
      })),
    }),
    status: 204,
  })
  await isTried(`DELETE ${S}/login`, { again: withToken, status: 204 })
  login = {}
  await isTried('GET /api/v1/raft/newcomer')
})

test('no endpoint was left out', async t => {
  const longest = stalls.measured.toSorted((a, b) => b.ms - a.ms).slice(0, 10)
  for (const { name, ms } of longest) t.diagnostic(`${ms.toFixed(0)} ms: ${name}`)

  const { paths } = JSON.parse((await ask('GET', '/openapi.json')).text)
  const all = Object.entries<object>(paths).flatMap(([path, operations]) =>
    Object.keys(operations).map(method => `${method.toUpperCase()} ${path}`),
  )
  const known = [...tried, ...AMONG_NODES, ...OF_STORAGE_NODES, ...OF_THE_ISSUER]
  assert.deepEqual(
    {
      leftOut: all.filter(one => !known.includes(one)),
      gone: known.filter(one => !all.includes(one)),
      twice: known.filter((one, i) => known.indexOf(one) < i),
    },
    { leftOut: [], gone: [], twice: [] },
  )
})
