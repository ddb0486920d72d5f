import assert from 'node:assert/strict'
import { on, once } from 'node:events'
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { Agent, request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { userCopyOf } from '../../src/clients/cli/copy/copy-users.ts'
import { writeUsers } from '../../src/clients/copy/folder/saved-users.ts'
import { METADATA as METADATA_ENDPOINTS } from '../../src/metadata-node/rest-api/metadata-api.ts'
import { CertificateFolder } from '../../src/server/certificates/certificate-folder.ts'
import { authorize, ClusterKey } from '../../src/shared/io/cluster-key.ts'
import { reasonsFor } from '../../src/shared/rest/operations/health.ts'
import { allowing } from '../../src/shared/security/application-acls.ts'
import { SERVED_APIS } from '../../src/storage-node/kafka-api/kafka-api.ts'
import type { User } from '../harness/kafka/sasl-client.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { CLUSTER_KEY } from '../harness/program.ts'
import { type Asker, METADATA, pemIn, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'
import { SecurityScene, STRANGER } from '../unit/shared/security/scene.ts'

const STORAGE = '/api/v1/storage'

/** The tests tell the controller from a follower, so a slow machine must not cause an election. */
const SAME_CONTROLLER = ['--election-timeout-ms', '60000']

describe('logins and rights over REST', () => {
  let cluster: SecureCluster
  let [controller, follower, storage]: NodeProcess[] = []
  let [app, nobody]: User[] = []

  before(async () => {
    cluster = await SecureCluster.start(
      3,
      2,
      [],
      [
        '--mirror',
        'sqlite:' + join(tmpdir(), `dmq-mirror-${process.pid}.db`),
        '--log-level',
        'debug',
        ...SAME_CONTROLLER,
      ],
    )
    const { controllerId } = await cluster.change('GET', '/controller')
    controller = cluster.nodes.metadata[controllerId - 1]!
    follower = cluster.nodes.metadata[controllerId % 3]!
    storage = cluster.nodes.storage[1]!
    for (const name of ['own', 'foreign']) await cluster.topic(name)
    app = await cluster.user('app', { produce: ['own*'], consume: ['own*'] })
    nobody = await cluster.user('nobody')
  })
  after(async () => {
    await cluster?.[Symbol.asyncDispose]()
    for (const ending of ['', '-wal', '-shm'])
      rmSync(join(tmpdir(), `dmq-mirror-${process.pid}.db${ending}`), { force: true })
  })

  const statusOf = async (...call: Parameters<SecureCluster['ask']>) => (await cluster.ask(...call)).status
  const bearer = (token: string): Asker => ({ headers: { authorization: `Bearer ${token}` } })
  const tokenOf = async (user: User, body = {}) =>
    (await cluster.ask(controller!, 'POST', `${METADATA}/security/login`, body, { user })).body
      .token as string

  /** Returns every route that a node documents, with something for each parameter. */
  async function routesOf(node: NodeProcess): Promise<[method: string, path: string][]> {
    const { paths } = (await cluster.ask(node, 'GET', '/openapi.json')).body
    return Object.entries<object>(paths).flatMap(([path, methods]) =>
      Object.keys(methods).map(
        method =>
          [
            method.toUpperCase(),
            path
              .replace(/\{(name|topic)\}/, 'foreign')
              .replace('{subject}', 'foreign-value')
              .replaceAll(/\{\w+\}/g, '1'),
          ] as [string, string],
      ),
    )
  }

  /** Returns the routes that a caller is not refused at. */
  async function servedTo(
    asker: (method: string, path: string) => Asker,
    refusals: readonly number[],
  ): Promise<string[]> {
    const served: string[] = []
    const agent = new Agent({ keepAlive: true })
    for (const node of [controller!, storage!])
      for (const [method, path] of [
        ...(await routesOf(node)),
        ['GET', '/docs'],
        ['GET', '/openapi.json'],
        ['GET', '/nothing'],
      ] as const) {
        const status = await statusOf(node, method, path, /POST|PUT|PATCH/.test(method) ? {} : undefined, {
          ...asker(method, path),
          agent,
        })
        if (!refusals.includes(status)) served.push(`${method} ${path.replace('/api/v1', '')}`)
      }
    agent.destroy()
    return [...new Set(served)].sort()
  }

  const PROBES = [
    'GET /health/in-sync',
    'GET /health/live',
    'GET /health/ready',
    'GET /health/voter',
    'GET /raft/newcomer',
  ]
  const SIGN_ON = ['GET', 'POST/browser', 'POST/browser/token', 'POST/device', 'POST/device/token'].map(
    route => route.replace(/^\w+/, '$& /metadata/security/sso'),
  )

  test('without a login, every endpoint of both kinds of node but the probes and single sign-on is refused', async () => {
    assert.ok((await routesOf(controller!)).length > METADATA_ENDPOINTS.length)
    assert.deepEqual(await servedTo(() => ({}), [401]), [...PROBES, ...SIGN_ON].sort())
    const { headers } = await cluster.ask(storage!, 'GET', '/metrics', undefined, {})
    assert.match(headers['www-authenticate'], /^Basic/)
  })

  test("the console's page needs no login, since it has the form for one", async () => {
    assert.equal((await cluster.ask(controller!, 'GET', '/console/', undefined, {})).status, 200)
  })

  test('without rights, a user gets only what every client needs, and lists that are empty', async () => {
    const lists = [
      'topics',
      'consumer-groups',
      'queues',
      'transactions',
      'history',
      'figures/topics',
      'figures/groups',
      'thin-topics',
    ]
    const forAll = [
      ...lists,
      'brokers',
      'controller',
      'features',
      'events',
      'security/login',
      'security/rights',
    ].map(path => `GET /metadata/${path}`)
    const others = [
      'GET /docs',
      'GET /nothing',
      'GET /openapi.json',
      'GET /storage/features',
      'POST /metadata/changes',
      'PUT /storage/queues/1/database',
      'POST /metadata/security/login',
      'DELETE /metadata/security/login',
      'DELETE /metadata/security/cookie',
    ]
    const ofSchemas = ['ids/1', 'ids/1/schema', 'ids/1/subjects', 'ids/1/versions', 'guids/1', 'types'].map(
      path => `schemas/${path}`,
    )
    const ofRegistry = [
      '',
      'config',
      'contexts',
      'mode',
      'v1/metadata/id',
      'v1/unsupported',
      'schemas/guids/1/ids',
      'schemas',
      'subjects',
      'metadata/schemas',
      'metadata/subjects',
      ...ofSchemas,
    ]
    for (const path of ofRegistry) others.push(`GET /${path}`)
    assert.deepEqual(
      await servedTo(() => ({ user: nobody! }), [403]),
      [...PROBES, ...SIGN_ON, ...forAll, ...others].sort(),
    )
    assert.doesNotMatch(
      (await cluster.ask(controller!, 'GET', `${METADATA}/events`, undefined, { user: nobody! })).text,
      /overview/,
    )
    for (const path of lists)
      assert.doesNotMatch(
        (await cluster.ask(controller!, 'GET', `${METADATA}/${path}`, undefined, { user: nobody! })).text,
        /foreign|own"/,
      )
  })

  test('without rights, every API of Kafka refuses what it is asked about, or leaves it out', async () => {
    const client = await cluster.connect(nobody)
    const named = {
      name: 'foreign',
      topic: 'foreign',
      topicName: 'foreign',
      resourceName: 'foreign',
      resourceType: 2,
      groupId: 'g',
      transactionalId: 't',
      key: 'g',
      acks: 1,
    }
    /** Fills each list with one item, and each name with one that exists. */
    const filled = (fields: any): object =>
      Object.fromEntries(
        Object.entries<any>(fields).flatMap(([name, field]): any => {
          if (name in named) return [[name, named[name as keyof typeof named]]]
          if (field.parts?.item === undefined) return []
          const { item } = field.parts
          return [
            [
              name,
              [
                item.parts?.fields
                  ? filled(item.parts.fields)
                  : typeof item.initial === 'string'
                    ? 'foreign'
                    : 0,
              ],
            ],
          ]
        }),
      )
    const served: string[] = []
    for (const api of SERVED_APIS.filter(({ name }) => !name.startsWith('Sasl'))) {
      const answer = await client.ask(
        api,
        // Older versions of DescribeLogDirs have no field for an error.
        ['Produce', 'DescribeLogDirs'].includes(api.name) ? 3 : api.versions.min,
        filled(api.requestFields) as never,
      )
      if (!/"errorCode":(29|30|31|53)\b/.test(JSON.stringify(answer))) served.push(api.name)
    }
    assert.deepEqual(served.sort(), ['ApiVersions', 'DescribeCluster', 'ListGroups', 'ListTransactions'])
  })

  test('plain HTTP is sent on to HTTPS; only probes answer there, and tell a stranger no reason', async () => {
    const plain = (path: string, headers = {}) =>
      fetch(`${storage!.url}${path}`, { redirect: 'manual', headers })
    const moved = await plain('/metrics')
    assert.deepEqual(
      [moved.status, moved.headers.get('location')],
      [308, `https://localhost:${storage!.entry.port}/metrics`],
    )
    assert.equal(
      (await plain('/metrics', { authorization: `Basic ${btoa(`admin:${cluster.admin.password}`)}` })).status,
      403,
    )
    assert.deepEqual(await (await plain('/health/ready')).json(), { status: 'ready', reasons: [] })
    const { security } = new SecurityScene()
    assert.deepEqual(reasonsFor(STRANGER, security, ['topic a']), ['topic a'])
    const closed = new SecurityScene()
    closed.set({ login: 'required' })
    assert.deepEqual(reasonsFor(STRANGER, closed.security, ['topic a']), [
      'the reasons are told after a login',
    ])
  })

  test('a write that is forwarded, or sent among others, is judged as its user at the controller', async () => {
    const maker = await cluster.user(
      'maker',
      {},
      { acls: [allowing('User:maker', 'CREATE', 'TOPIC', 'made-*')] },
    )
    const topic = (topicName: string) => ({ topicName, numPartitions: 1, replicationFactor: 1 })
    const forwarded = (name: string) =>
      statusOf(follower!, 'POST', `${METADATA}/topics`, topic(name), {
        user: maker,
        headers: { prefer: 'forward' },
      })
    assert.deepEqual([await forwarded('made-1'), await forwarded('other')], [201, 403])
    assert.equal(
      (await cluster.change('GET', '/history?topic=made-1&consistency=linearizable')).entries[0].who,
      'User:maker',
    )

    const changes = ['made-2', 'other'].map(name => ({ method: 'POST', path: '/topics', body: topic(name) }))
    const caller = {
      principal: 'User:maker',
      mechanism: 'PLAIN',
      listener: 'SASL_SSL',
      address: '::1',
      isEncrypted: true,
    }
    const { body } = await cluster.ask(
      controller!,
      'POST',
      `${METADATA}/changes`,
      { changes },
      cluster.asNode(storage!, 'POST', `${METADATA}/changes`, undefined, caller),
    )
    assert.deepEqual(
      body.failures.map((failure: any) => failure?.code),
      [undefined, 'TOPIC_AUTHORIZATION_FAILED'],
    )
  })

  test('with rights on one topic, the list and the history show only that one, and the feed of all is refused', async () => {
    const read = async (path: string) =>
      (await cluster.ask(follower!, 'GET', METADATA + path, undefined, { user: app! })).body
    assert.deepEqual(
      (await read('/topics')).topics.map(({ topicName }: any) => topicName),
      ['own'],
    )
    assert.deepEqual(
      (await read('/history')).entries.map(({ topics }: any) => topics),
      [['own']],
    )
    assert.equal((await read('/sync?since=0')).error.code, 'CLUSTER_AUTHORIZATION_FAILED')
  })

  test('records are written and read as their user, also where another node leads, and a stream ends with its right', async () => {
    assert.equal((await cluster.dmq(['produce', 'own', '--value', 'hello'], app)).code, 0)
    assert.match(
      (await cluster.dmq(['produce', 'foreign', '--value', 'x'], app)).err,
      /User:app lacks the right WRITE on topic foreign/,
    )
    const reader = await cluster.user('reader', { consume: ['own'] })
    const stream = request(
      `https://localhost:${storage!.entry.port}${STORAGE}/records/own?live=true&from=earliest`,
      { ca: cluster.ca, auth: `reader:${reader.password}` },
    )
    const [response] = await once(stream.end(), 'response')
    for await (const [chunk] of on(response, 'data')) if (chunk.includes('hello')) break
    const ended = new Promise(resolve =>
      response
        .on('error', () => {})
        .once('close', resolve)
        .resume(),
    )
    await cluster.change('POST', '/security/acls/delete', { filters: [{ principal: 'User:reader' }] })
    await ended
    await until('the leader has refused', async () =>
      cluster.nodes.storage[0]!.logged('audit.refused').some(({ principal }) => principal === 'User:reader'),
    )
  })

  test('a token is good at every node at once, and at none after a logout, a new password, or its time', async () => {
    const person = {
      ...(await cluster.user('person', {}, { roles: ['viewer'], password: 'a chosen password' })),
      password: 'a chosen password',
    }
    const everywhere = async (token: string) => [
      ...new Set(
        await Promise.all(
          cluster.nodes.all.map(node => statusOf(node, 'GET', '/metrics', undefined, bearer(token))),
        ),
      ),
    ]
    const [first, second] = [await tokenOf(person), await tokenOf(person)]
    assert.deepEqual(await everywhere(second), [200])
    assert.equal(
      await statusOf(controller!, 'POST', `${METADATA}/security/login`, {}, bearer(first)),
      401,
      'a token gives no further one',
    )
    assert.equal(
      await statusOf(controller!, 'DELETE', `${METADATA}/security/login`, undefined, bearer(first)),
      204,
    )
    await cluster.known()
    assert.deepEqual([await everywhere(first), await everywhere(second)], [[401], [200]])
    await cluster.change('PATCH', '/security/users/person', { removeRoles: ['viewer'] })
    assert.deepEqual(await everywhere(second), [403])

    const own = (body: object, asker: Asker) =>
      statusOf(controller!, 'PATCH', `${METADATA}/security/users/person`, body, asker)
    const password = 'another chosen password'
    assert.deepEqual(
      [
        await own({ password }, bearer(second)),
        await own({ addRoles: ['admin'] }, { user: person }),
        await own({ password }, { user: person }),
      ],
      [403, 403, 200],
    )
    await cluster.known()
    const brief = await tokenOf({ ...person, password }, { lifetimeMs: 1 })
    assert.deepEqual(await Promise.all([second, brief, `${second.slice(0, -1)}!`].map(everywhere)), [
      [401],
      [401],
      [401],
    ])
  })

  test('the last administrator cannot remove himself', async () => {
    assert.equal(
      (await cluster.ask(controller!, 'DELETE', `${METADATA}/security/users/admin`)).body.error.code,
      'LAST_ADMIN',
    )
  })

  test('a foreign page cannot drain, a foreign host name is refused, and no answer invites another origin', async () => {
    const withHeaders = (headers: Record<string, string>, method = 'GET') =>
      cluster.ask(controller!, method, `${METADATA}/brokers/101/drain`, undefined, {
        user: cluster.admin,
        headers,
      })
    const origin = 'https://evil.example'
    assert.deepEqual(
      [(await withHeaders({ origin }, 'POST')).status, (await withHeaders({ host: 'evil.example' })).status],
      [403, 403],
    )
    assert.deepEqual(
      Object.keys((await withHeaders({ origin, cookie: 'a=b' })).headers).filter(name =>
        name.startsWith('access-control'),
      ),
      [],
    )
  })

  test('rules for an address, and the audit log, go by the socket and by no header', async () => {
    const user = await cluster.user(
      'placed',
      {},
      { acls: [{ ...allowing('User:placed', 'DESCRIBE', 'TOPIC', 'own'), host: '10.9.9.9' }] },
    )
    assert.equal(
      await statusOf(controller!, 'GET', `${METADATA}/topics/own`, undefined, {
        user,
        headers: { 'x-forwarded-for': '10.9.9.9', forwarded: 'for=10.9.9.9' },
      }),
      403,
    )
    const line = await until('its refusal', async () =>
      controller!.logged('audit.refused').find(({ principal }) => principal === 'User:placed'),
    )
    assert.match(line.address, /^(127\.0\.0\.1|::1)$/)
  })

  test('ACLs: a host name is refused, and an unknown user or role gets a warning', async () => {
    const acls = [{ ...allowing('User:app', 'READ', 'TOPIC', 'own'), host: 'localhost' }]
    assert.equal(await statusOf(controller!, 'POST', `${METADATA}/security/acls`, { acls }), 400)
    assert.equal(await statusOf(controller!, 'POST', `${METADATA}/security/users`, { name: 'x', acls }), 400)
    const rule = ['acl', 'add', 'apq', '--consume', 'own', '--deny', '--host', '10.0.0.0/8']
    assert.match((await cluster.dmq(rule, cluster.admin)).err, /there is no user apq/)
    const user = ['user', 'create', 'typo', '--no-secret', '--role', 'operater']
    assert.match((await cluster.dmq(user, cluster.admin)).err, /operater is not built in/)
  })

  test('ACLs: a restore leaves out those of an earlier release whose host cannot match, and says so', async t => {
    let file: Buffer | null = null
    const store = {
      async replaceFile(_: string, bytes: Buffer) {
        file = bytes
      },
      readFile: async () => file,
    } as never
    const rule = allowing('User:restored', 'READ', 'TOPIC', 'own')
    const acls = [{ ...rule, host: 'app.example' }, rule]
    await writeUsers(store, {
      clusterId: 'old',
      isEnforced: true,
      users: [],
      revocations: [],
      acls,
      savedAt: 0,
    })
    const to = `https://localhost:${controller!.entry.port}`
    const flags = {
      withUsers: true,
      from: 'backup',
      to,
      timeout: 60_000,
      caFile: cluster.certificates.caFile,
    }
    t.mock.property(process, 'env', {
      ...process.env,
      DMQ_USER: 'admin',
      DMQ_PASSWORD: cluster.admin.password,
    })
    const notes: string[] = []
    const restore = await userCopyOf({} as never, { from: store } as never, flags as never, note =>
      notes.push(note),
    )
    assert.match(await restore!(), /restored 0 users and 1 ACL,/)
    assert.match(notes.join(), /left out.*app\.example/)
  })

  test('acl suggest: proposes nothing for what the console asks unbidden', async () => {
    const user = await cluster.user('visitor')
    const suggested = async (): Promise<string[]> =>
      (await cluster.change('GET', '/security/acls/suggestions')).acls
        .filter(({ principal }: any) => principal === 'User:visitor')
        .map(({ operation }: any) => operation)
    await cluster.ask(controller!, 'GET', `${METADATA}/overview`, undefined, { user })
    const headers = { 'sec-fetch-site': 'same-origin' }
    await cluster.ask(controller!, 'GET', `${METADATA}/quorum`, undefined, { user, headers })
    assert.deepEqual(await suggested(), [])
    await cluster.ask(controller!, 'GET', '/metrics', undefined, { user })
    assert.deepEqual(await suggested(), ['DESCRIBE'])
  })

  test('only nodes register, and a storage node speaks for no other, does not vote, and gets no token', async () => {
    const path = `${METADATA}/brokers`
    const broker = { brokerId: 101, host: 'localhost', port: 1 }
    const asStorage = (method: string, path: string, body?: object, claimed?: any, onBehalfOf?: object) =>
      statusOf(controller!, method, path, body, cluster.asNode(storage!, method, path, claimed, onBehalfOf))
    const admin = {
      principal: 'User:admin',
      mechanism: 'password',
      listener: 'REST',
      address: '::1',
      isEncrypted: true,
    }
    assert.deepEqual(
      [
        await statusOf(controller!, 'POST', path, broker),
        await asStorage('POST', path, broker),
        await asStorage('POST', path, broker, { kind: 'storage', id: 101 }),
        await asStorage('POST', '/api/v1/raft/vote', {}),
        await asStorage('POST', '/api/v1/raft/vote', {}, { kind: 'metadata', id: 1 }),
        await asStorage('DELETE', `${METADATA}/topics/own`),
        await asStorage('POST', `${METADATA}/security/users`, { name: 'x' }),
        await asStorage('POST', `${METADATA}/security/login`, {}, undefined, admin),
        await asStorage('PATCH', `${METADATA}/security`, { tls: 'offered' }, undefined, admin),
        await asStorage('POST', `${METADATA}/brokers/102/drain`, {}, undefined, admin),
        await statusOf(controller!, 'GET', `${METADATA}/sync`, undefined, {
          headers: cluster.asNode(storage!, 'GET', `${METADATA}/sync`).headers!,
        }),
        await statusOf(controller!, 'GET', `${METADATA}/sync`, undefined, {
          tlsDir: cluster.tlsDirOf(storage!),
        }),
        await asStorage('GET', `${METADATA}/sync`),
      ],
      [403, 403, 401, 403, 401, 403, 403, 401, 401, 401, 401, 401, 200],
    )
  })

  test('a stream between nodes is refused to a certificate of another node, and to none', async () => {
    const upgrade = (node: NodeProcess, path: string, headers: object, tlsDir?: string) =>
      statusOf(node, 'GET', path, undefined, {
        headers: { connection: 'Upgrade', 'dmq-nonce': 'n', 'dmq-incarnation': 'i', ...headers },
        ...(tlsDir && { tlsDir }),
      })
    for (const tlsDir of [cluster.tlsDirOf(storage!), undefined]) {
      assert.equal(
        await upgrade(
          controller!,
          '/api/v1/raft/stream',
          { upgrade: 'dmq-raft', 'dmq-node': `${follower!.entry.id} ${controller!.entry.id}` },
          tlsDir,
        ),
        401,
      )
      assert.equal(
        await upgrade(
          controller!,
          `${METADATA}/session`,
          { upgrade: 'dmq-session', 'dmq-broker': '101 1' },
          tlsDir,
        ),
        401,
      )
      assert.equal(
        await upgrade(
          cluster.nodes.storage[0]!,
          `${STORAGE}/replication`,
          { upgrade: 'dmq-replication', 'dmq-broker': '101 1' },
          tlsDir,
        ),
        401,
      )
    }
  })

  test('a recorded proof of the cluster key moves no leadership; a login with the right does without one', async () => {
    const [path, body] = ['/api/v1/raft/transfer', { nodeId: controller!.entry.id }]
    const authorization = authorize(new ClusterKey(CLUSTER_KEY), Date.now(), {
      method: 'POST',
      path,
      body: JSON.stringify(body),
    })
    const as = (asker?: Asker) => statusOf(controller!, 'POST', path, body, asker)
    assert.deepEqual(
      [await as({ headers: { authorization } }), await as({ user: app! }), await as()],
      [401, 403, 200],
    )
  })

  test('a certificate of another issuer is not served, even with its request beside the handshake; and none is renegotiated', async () => {
    const other = new CertificateFolder(join(cluster.nodes.home, 'other'))
    await other.addNodes({ name: 'n', hosts: [], nodes: [] }, 1)
    const said = async (
      tlsDir: string,
      then = (socket: any) =>
        socket.write('GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n'),
    ) => {
      const socket = connectTls(storage!.entry.port, 'localhost', {
        ca: cluster.ca,
        ...pemIn(tlsDir),
        maxVersion: 'TLSv1.2',
      })
      let heard = ''
      socket.on('error', () => socket.destroy()).on('data', chunk => (heard += chunk))
      then(socket)
      await new Promise(resolve => socket.once('close', resolve))
      return heard.slice(0, 12)
    }
    const own = await cluster.certificates.addClient('admin', 1)
    assert.deepEqual([await said(own), await said(await other.addClient('admin', 1))], ['HTTP/1.1 200', ''])
    assert.equal(
      await said(own, socket =>
        socket.once('secureConnect', () =>
          socket.renegotiate({}, (error: unknown) => error ?? socket.end('GET /metrics HTTP/1.0\r\n\r\n')),
        ),
      ),
      '',
    )
  })

  test('dmq logs in, makes roles and rules, explains a refusal with the command that mends it, and logs out', async () => {
    const run = async (...args: string[]) => {
      const { code, out, err } = await cluster.dmq(args)
      assert.equal(code, 0, err)
      return out
    }
    assert.match((await cluster.dmq(['topic', 'list'])).err, /TLS_REQUIRED.*dmq login.*--tls-dir/)
    assert.match(
      (
        await cluster.dmq(
          ['login', 'admin', '--ca-file', cluster.certificates.caFile],
          undefined,
          {},
          'wrong\n',
        )
      ).err,
      /password is wrong/,
    )
    assert.match(
      (
        await cluster.dmq(
          ['login', 'admin', '--ca-file', cluster.certificates.caFile],
          undefined,
          {},
          `\ufeff${cluster.admin.password}\r\n`,
        )
      ).out,
      /logged in as admin/,
    )
    assert.equal(statSync(join(cluster.nodes.home, 'login.json')).mode & 0o777, 0o600)

    const made = await run('user', 'create', 'billing', '--produce', 'bills.*', '--consume', 'own')
    assert.match(
      made,
      new RegExp(`bootstrap.servers=${cluster.brokers('SASL_SSL')}\nsecurity.protocol=SASL_SSL`),
    )
    await run('role', 'create', 'team', '--topic', 'foreign', '--operation', 'write', '--deny')
    await run('role', 'grant', 'team', 'billing')
    const explained = async () =>
      JSON.parse(
        await run('explain', 'access', 'billing', '--topic', 'foreign', '--operation', 'write', '--json'),
      ).findings[0]
    for (const rule of ['Role:team is denied WRITE on topic foreign', 'no rule allows it']) {
      await cluster.known()
      const { because, remedy } = await explained()
      assert.equal(because[0].what, rule)
      await run(...remedy.split(' ').slice(1))
    }
    await cluster.known()
    assert.equal((await explained()).code, 'ACCESS_ALLOWED')
    assert.match(await run('quorum'), /LEADER/)
    assert.match(await run('history', '--limit', '1'), /User:admin, POST \/security\/acls/)
    await run('logout')
    assert.match(
      (await cluster.dmq(['topic', 'list', '--ca-file', cluster.certificates.caFile])).err,
      /needs a login\. Run dmq login/,
    )
  })

  test('a metadata node joins a secure cluster by the login of an administrator', async () => {
    const folder = await cluster.certificates.addNodes(
      { name: 'metadata-4', hosts: [], nodes: [{ kind: 'metadata', id: 4 }] },
      1,
      false,
    )
    const node = await cluster.nodes.addMetadataNode(4, ['--secure', '--tls-dir', folder, ...SAME_CONTROLLER])
    for (const args of [
      ['add', '4', '--url', node.url.replace('http:', 'https:')],
      ['remove', '4'],
    ]) {
      const { code, err } = await cluster.dmq(['quorum', ...args], cluster.admin, { CLUSTER_KEY: '' })
      assert.equal(code, 0, err)
    }
    await node.end('SIGKILL')
  })

  test('a locked-out administrator gets back in with the files of a metadata node, and not with those of a storage node', async () => {
    const reset = (node: NodeProcess) =>
      cluster.dmq(['user', 'password', 'admin', '--json', '--tls-dir', cluster.tlsDirOf(node)])
    assert.match((await reset(storage!)).err, /a storage node may not/)
    cluster.admin = { ...cluster.admin, password: JSON.parse((await reset(follower!)).out).secret }
    await cluster.known()
    assert.equal(await statusOf(storage!, 'GET', '/metrics'), 200)
  })

  test('no password is in any file, log or answer, and no verifier outside the log and the snapshots', async () => {
    const password = 'a password to search for'
    const body = { name: 'secretive', password, scram: true }
    const create = () =>
      cluster.ask(controller!, 'POST', `${METADATA}/security/users`, body, {
        user: cluster.admin,
        headers: { 'idempotency-key': 'once' },
      })
    const answers = [
      await create(),
      await create(),
      await cluster.ask(controller!, 'POST', `${METADATA}/security/users`, {
        ...body,
        password: 'too short',
      }),
    ]
    assert.deepEqual(
      answers.map(({ status }) => status),
      [201, 201, 400],
    )
    const token = await tokenOf({ ...app!, username: body.name, password })
    await cluster.known()
    const whole = (
      await cluster.ask(
        controller!,
        'GET',
        `${METADATA}/sync?since=0`,
        undefined,
        cluster.asNode(storage!, 'GET', `${METADATA}/sync?since=0`),
      )
    ).text
    const verifiers = Array.from(whole.matchAll(/verifier\\":\\"([^\\]+)/g), ([, verifier]) => verifier!)
    assert.ok(verifiers.length > 4)

    for (const path of [
      '/sync',
      '/sync?since=0',
      '/sync?since=0&form=commands',
      '/sync/snapshot',
      '/history',
      '/security/users',
      '/security/users/secretive',
      '/configs',
    ])
      answers.push(await cluster.ask(controller!, 'GET', METADATA + path))
    const mirror = join(tmpdir(), `dmq-mirror-${process.pid}.db`)
    const mirrored = () =>
      ['', '-wal']
        .map(ending => (existsSync(mirror + ending) ? readFileSync(mirror + ending, 'latin1') : ''))
        .join()
    await until('the mirror has the user', async () => mirrored().includes(body.name))
    for (const node of cluster.nodes.all.toReversed()) await node.end('SIGTERM')
    const dump = (await cluster.dmq(['log', 'dump', controller!.folder])).out
    assert.match(dump, /secretive/)

    const shown = [
      ...answers.map(({ text }) => text),
      ...cluster.nodes.all.map(({ output }) => output),
      mirrored(),
      dump,
    ].join()
    const files = cluster.nodes.all.flatMap(({ folder }) =>
      readdirSync(folder, { recursive: true, withFileTypes: true }).filter(entry => entry.isFile()),
    )
    const stored = files.map(({ parentPath, name }) => readFileSync(join(parentPath, name)))
    for (const secret of [password, 'too short', app!.password, token.split('.').at(-1)!])
      assert.ok(!shown.includes(secret) && !stored.some(bytes => bytes.includes(secret)), secret)
    for (const verifier of verifiers) assert.ok(!shown.includes(verifier), verifier)
  })
})
