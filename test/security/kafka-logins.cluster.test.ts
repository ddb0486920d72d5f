import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'
import { Duplex } from 'node:stream'
import { after, before, describe, test } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { exportSPKI, SignJWT, UnsecuredJWT } from 'jose'
import { Kafka, logLevel } from 'kafkajs'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { LISTED_APIS } from '../../src/storage-node/kafka-api/kafka-api.ts'
import * as apis from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch } from '../harness/kafka/requests.ts'
import { logIn, scramClient, type User } from '../harness/kafka/sasl-client.ts'
import { pemIn, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'
import { AUDIENCE, startIssuer } from './issuer.ts'

const {
  SASL_AUTHENTICATION_FAILED: FAILED,
  TOPIC_AUTHORIZATION_FAILED: NO_TOPIC,
  ILLEGAL_SASL_STATE,
} = KAFKA_ERRORS
const LIFETIME_MS = 600_000

describe("logins and rights of Kafka's clients", () => {
  let cluster: SecureCluster
  let issuer: Awaited<ReturnType<typeof startIssuer>>
  let app: User

  before(async () => {
    issuer = await startIssuer(['app'])
    cluster = await SecureCluster.start(1, 2, [
      ...issuer.args,
      '--connections-max-reauth-ms',
      `${LIFETIME_MS}`,
    ])
    for (const name of ['own', 'foreign']) await cluster.topic(name)
    app = await cluster.user('app', { produce: ['own*'], consume: ['own*'] })
    await cluster.change('PATCH', '/security/users/app', { allows: ['issuer'] })
  })
  after(async () => {
    issuer?.close()
    await cluster?.[Symbol.asyncDispose]()
  })

  const tried = async (user: User) => logIn(await cluster.connect(), user)
  const bearer = (password: string): User => ({ mechanism: 'OAUTHBEARER', username: '', password })
  const topicsOf = async (client: RawClient) =>
    (await client.ask(apis.metadata, 12, { topics: null } as never)).topics.map(({ name }) => name)
  const writing = (name: string, records = batch(1), more = {}) =>
    ({
      transactionalId: null,
      acks: -1,
      timeoutMs: 60_000,
      topics: [{ name, partitions: [{ index: 0, records }] }],
      ...more,
    }) as never
  const write = async (client: RawClient, ...what: Parameters<typeof writing>) =>
    (await client.ask(apis.produce, 9, writing(...what))).topics[0]!.partitions[0]!.errorCode
  const lineOf = (event: string, pattern: RegExp) =>
    until(`${event} with ${pattern}`, async () =>
      cluster.nodes.storage[0]!.logged(event).find(({ msg }) => pattern.test(msg)),
    )

  test('each mechanism logs a user in, who then sees only its own topics', async () => {
    const users = [
      ...['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN'].map(mechanism => ({ ...app, mechanism })),
      bearer(await issuer.tokenOf('app')),
    ]
    for (const user of users)
      assert.deepEqual(await topicsOf(await cluster.connect(user)), ['own'], user.mechanism)
    const certificate = pemIn(await cluster.certificates.addClient('app', 1))
    assert.deepEqual(
      await topicsOf(await RawClient.connect(cluster.port('SSL'), { ca: cluster.ca, ...certificate })),
      ['own'],
    )
    await lineOf('audit.login', /User:app has logged in by certificate at SSL/)
  })

  test('after the oldest handshake the messages come bare, and a wrong password closes', async () => {
    for (const password of [app.password, 'wrong']) {
      const client = await cluster.connect()
      await client.ask(apis.saslHandshake, 0, { mechanism: app.mechanism })
      const scram = scramClient({ ...app, password })
      client.sendFrame(scram.first)
      client.sendFrame(scram.final(`${await client.frame()}`))
      if (password === 'wrong') await assert.rejects(client.frame(), /closed/)
      else assert.deepEqual([`${await client.frame()}`, await topicsOf(client)], [scram.expected, ['own']])
    }
  })

  test('an unknown user and a wrong password get the same steps and texts, and the same salt on all nodes', async () => {
    const wrong = ['SCRAM-SHA-256', 'PLAIN'].flatMap(mechanism =>
      ['app', 'nobody'].map(username => ({ mechanism, username, password: 'wrong' })),
    )
    const answers = await Promise.all(wrong.map(tried))
    assert.equal(answers[0]!.errorCode, FAILED)
    for (const answer of answers) assert.deepEqual(answer, answers[0])

    const saltAt = async (broker: number, username: string) => {
      const client = await cluster.connect(undefined, broker)
      await client.ask(apis.saslHandshake, 1, { mechanism: app.mechanism })
      const { authBytes } = await client.ask(apis.saslAuthenticate, 2, {
        authBytes: scramClient({ ...app, username }).first,
      })
      return `${authBytes}`.replace(/^r=[^,]*/, '')
    }
    assert.equal(await saltAt(0, 'nobody'), await saltAt(1, 'nobody'))
    assert.equal((await saltAt(0, 'nobody')).length, (await saltAt(0, 'app')).length)
    await lineOf('audit.loginFailed', /a login of User:app by PLAIN/)
    assert.doesNotMatch(cluster.nodes.storage[0]!.output, /nobody/)
  })

  test('a token is refused without a signature, signed with the public key, expired, endless, or for others', async () => {
    const claims = { sub: 'app', iss: issuer.url, aud: AUDIENCE, exp: Math.floor(Date.now() / 1_000) + 3_600 }
    const signed = (more: object) =>
      new SignJWT({ ...claims, ...more })
        .setProtectedHeader({ alg: 'RS256', kid: 'one' })
        .sign(issuer.keys.privateKey)
    const publicKey = Buffer.from(await exportSPKI(issuer.keys.publicKey))
    const tokens = await Promise.all([
      signed({}),
      new UnsecuredJWT(claims).encode(),
      new SignJWT(claims).setProtectedHeader({ alg: 'HS256', kid: 'one' }).sign(publicKey),
      signed({ exp: Math.floor(Date.now() / 1_000) - 1 }),
      signed({ exp: undefined }),
      signed({ iss: 'https://other.example' }),
      signed({ sub: 'ANONYMOUS' }),
      issuer.tokenOf('app', 'urn:others'),
    ])
    const answers = await Promise.all(tokens.map(token => tried(bearer(token))))
    assert.deepEqual(
      answers.map(({ errorCode }) => errorCode),
      [0, ...Array(7).fill(FAILED)],
    )
  })

  test('kafkajs hears of a bad token when it connects', async () => {
    const sasl = {
      mechanism: 'oauthbearer',
      oauthBearerProvider: async () => ({ value: 'a.bad.token' }),
    } as const
    const kafka = new Kafka({
      brokers: cluster.brokers('SASL_SSL'),
      ssl: { ca: cluster.ca },
      sasl,
      logLevel: logLevel.NOTHING,
      connectionTimeout: 60_000,
      authenticationTimeout: 60_000,
    })
    await assert.rejects(kafka.admin().connect(), /Authentication failed/)
  })

  test('before a login every API but three closes the connection, and its body is not read', async () => {
    for (const { key, name, versions } of LISTED_APIS.filter(
      ({ name }) => !/^(Sasl|ApiVersions)/.test(name),
    )) {
      const client = await cluster.connect()
      client.sendFrame(Buffer.from([0, key, 0, versions.max, 0, 0, 0, 1, 255, 255, 255, 255, 255]))
      await assert.rejects(client.frame(), /closed/, name)
    }
    await lineOf('connection.closed', /it has not logged in/)
    assert.doesNotMatch(cluster.nodes.storage[0]!.output, /"reason":"malformed"/)
  })

  test('listeners without TLS, and clients without a certificate, are served nothing', async () => {
    for (const client of [
      await RawClient.connect(cluster.port('PLAINTEXT')),
      await RawClient.connect(cluster.port('SSL'), { ca: cluster.ca }),
    ])
      await assert.rejects(topicsOf(client), /closed/)
    await assert.rejects(logIn(await RawClient.connect(cluster.port('SASL_PLAINTEXT')), app), /closed/)
    const ofNode = pemIn(cluster.tlsDirOf(cluster.nodes.metadata[0]!))
    await assert.rejects(
      topicsOf(await RawClient.connect(cluster.port('SSL'), { ca: cluster.ca, ...ofNode })),
      /closed/,
    )
  })

  test('a stranger gets no memory: not by a long frame, by many tags, or by a count that the bytes lack', async () => {
    const header = [0, 18, 0, 3, 0, 0, 0, 1, 255, 255]
    const frames = [
      Buffer.from([0x7f, 255, 255, 255]),
      Buffer.from([0, 1, 0, 1]),
      Buffer.from([0, 0, 0, 14, ...header, 0x80, 0xda, 0xc4, 0x09]),
    ]
    for (const frame of frames) {
      const client = await cluster.connect()
      client.socket.write(frame)
      await client.closed()
    }
    const client = await cluster.connect(app)
    client.sendFrame(Buffer.from([0, 3, 0, 1, 0, 0, 0, 1, 255, 255, 0x7f, 255, 255, 255]))
    await client.closed()
    assert.equal(
      await write(
        await cluster.connect(app),
        'own',
        batch([{ key: null, value: Buffer.alloc(500_000), timestamp: Date.now() }]),
      ),
      0,
    )
  })

  test('Produce with acks=0 and no right: closes the connection, and logs why', async () => {
    const client = await cluster.connect(app)
    client.send(apis.produce, 9, writing('foreign', batch(1), { acks: 0 }))
    await client.closed()
    await lineOf('connection.closed', /acks=0.*TOPIC_AUTHORIZATION_FAILED/)
  })

  test('a thousand sockets that never finish their handshakes, or end them at once, leave others served', async () => {
    const hello = await new Promise<Buffer>(resolve => {
      connectTls({ socket: new Duplex({ read() {}, write: chunk => resolve(chunk) }) })
    })
    const ports = [cluster.port('SASL_SSL'), cluster.nodes.storage[0]!.entry.port]
    const sockets = []
    for (let i = 0; i < 1_200; i++) {
      const socket = connect(ports[i < 1_000 ? 0 : 1]!, 'localhost').on('error', () => {})
      await once(socket, 'connect')
      if (i % 10 === 0) socket.end(hello)
      else socket.write(hello.subarray(0, i % 3))
      sockets.push(socket)
    }
    assert.deepEqual(await topicsOf(await cluster.connect(app)), ['own'])
    assert.equal((await cluster.ask(cluster.nodes.storage[0]!, 'GET', '/metrics')).status, 200)
    for (const socket of sockets) socket.destroy()
  })

  test('a right login gets through while a flood of wrong ones waits for its answers', async () => {
    const fresh = await cluster.user('fresh')
    const clients = await Promise.all(Array.from({ length: 101 }, () => cluster.connect()))
    const order: number[] = []
    await Promise.all(clients.map(client => client.ask(apis.saslHandshake, 1, { mechanism: 'PLAIN' })))
    // The node gets all passwords together, however slowly this process sends them.
    const node = cluster.nodes.storage[0]!
    node.pause()
    const logins = clients.map((client, i) => {
      const { username, password } = i < 100 ? { ...app, password: `wrong ${i}` } : fresh
      return client.ask(apis.saslAuthenticate, 1, { authBytes: Buffer.from(`\0${username}\0${password}`) })
    })
    node.wake()
    for (const login of logins)
      login.then(
        ({ errorCode }) => order.push(errorCode),
        () => {},
      )
    await logins.at(-1)
    for (const client of clients) client.close()
    assert.ok(order.indexOf(0) >= 0 && order.indexOf(0) < 10, `${order}`)
  })

  test('a login ends with its token, also for a client that has used bare messages', async () => {
    const exp = Math.ceil(Date.now() / 1_000) + 4
    const token = await new SignJWT({ sub: 'app', iss: issuer.url, aud: AUDIENCE, exp })
      .setProtectedHeader({ alg: 'RS256', kid: 'one' })
      .sign(issuer.keys.privateKey)
    const [framed, bare] = await Promise.all([cluster.connect(), cluster.connect()])
    await bare.ask(apis.saslHandshake, 0, { mechanism: 'OAUTHBEARER' })
    bare.sendFrame(Buffer.from(`n,,\x01auth=Bearer ${token}\x01\x01`))
    const { sessionLifetimeMs } = await logIn(framed, bearer(token))
    assert.ok(sessionLifetimeMs! <= 5_000)
    await bare.frame().catch(() => {})
    for (const client of [framed, bare])
      await until('it is closed', () =>
        topicsOf(client).then(
          () => false,
          () => true,
        ),
      )
    assert.ok(Date.now() >= exp * 1_000 - 5)
  })

  test('a login is renewed as the same user by the same mechanism, with writes under way, and in no other way', async () => {
    const clients = await Promise.all([1, 2, 3].map(() => cluster.connect(app)))
    const [same, otherUser, otherMechanism] = clients as [RawClient, RawClient, RawClient]
    // Kafka's rule is about this very second.
    await new Promise(resolve => setTimeout(resolve, 1_001))
    for (let i = 0; i < 5; i++) same.send(apis.produce, 9, writing('own'))
    same.send(apis.saslHandshake, 1, { mechanism: app.mechanism })
    const offsets: number[] = []
    for (let i = 0; i < 5; i++)
      offsets.push((await same.answer(apis.produce, 9)).topics[0]!.partitions[0]!.baseOffset)
    assert.deepEqual(
      offsets.map(offset => offset - offsets[0]!),
      [0, 1, 2, 3, 4],
    )
    const shaken = await same.answer(apis.saslHandshake, 1)
    const renewed = await logIn(
      {
        ask: (api: any, ...rest: [number, never]) =>
          api === apis.saslHandshake ? Promise.resolve(shaken) : same.ask(api, ...rest),
      } as never,
      app,
    )
    assert.deepEqual(
      [renewed.errorCode, renewed.sessionLifetimeMs, await write(same, 'own')],
      [0, LIFETIME_MS, 0],
    )

    assert.equal((await logIn(otherUser, { ...cluster.admin, mechanism: app.mechanism })).errorCode, FAILED)
    assert.equal(
      (await logIn(otherMechanism, { ...app, mechanism: 'PLAIN' })).errorCode,
      KAFKA_ERRORS.UNSUPPORTED_SASL_MECHANISM,
    )
    for (const client of [otherUser, otherMechanism]) await client.closed()
    assert.equal(
      (await (await cluster.connect()).ask(apis.saslAuthenticate, 2, { authBytes: Buffer.from('x') }))
        .errorCode,
      ILLEGAL_SASL_STATE,
    )
  })

  test('connections end on all nodes when their user gets a new password, or is deleted', async () => {
    let user = await cluster.user('brief')
    const [stays, ...before] = await Promise.all([
      cluster.connect(app),
      cluster.connect(user, 0),
      cluster.connect(user, 1),
    ])
    const old = user
    user = {
      ...user,
      password: (await cluster.change('PATCH', '/security/users/brief', { secret: true })).secret,
    }
    for (const client of before) await client.closed()
    assert.equal((await tried(old)).errorCode, FAILED)
    const later = await Promise.all([cluster.connect(user, 0), cluster.connect(user, 1)])
    await cluster.change('DELETE', '/security/users/brief')
    for (const client of later) await client.closed()
    assert.deepEqual(await topicsOf(stays), ['own'])
  })

  test("Kafka's API makes a user over TLS, with at least 4096 iterations, and the history says who did", async () => {
    const admin = await cluster.connect(cluster.admin)
    const salt = Buffer.from('some salt')
    const upsert = async (iterations: number) => {
      const upsertions = [
        {
          name: 'made',
          mechanism: 1,
          iterations,
          salt,
          saltedPassword: pbkdf2Sync('chosen', salt, iterations, 32, 'sha256'),
        },
      ]
      return (await admin.ask(apis.alterUserScramCredentials, 0, { deletions: [], upsertions })).results[0]!
        .errorCode
    }
    assert.deepEqual([await upsert(4_095), await upsert(8_192)], [KAFKA_ERRORS.UNACCEPTABLE_CREDENTIAL, 0])
    for (const mechanism of ['SCRAM-SHA-256', 'PLAIN'])
      assert.equal((await tried({ mechanism, username: 'made', password: 'chosen' })).errorCode, 0)
    const { entries } = await cluster.change('GET', '/history?limit=1')
    assert.deepEqual([entries[0].who, entries[0].text], ['User:admin', 'user made has new credentials'])
  })

  test('a batch of a transaction needs the right to its transactional id, and an id', async () => {
    const client = await cluster.connect(app)
    const records = batch(1, { producer: { producerId: 1, producerEpoch: 0 }, isTransactional: true })
    for (const transactionalId of [null, 'foreign'])
      assert.equal(
        await write(client, 'own', records, { transactionalId }),
        KAFKA_ERRORS.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
      )
  })

  test('a client that fetches as a replica is refused, and the ISR stays', async () => {
    const client = await cluster.connect(app)
    const isr = async () => (await cluster.change('GET', '/topics/own')).partitions[0]
    const before = await isr()
    const topics = [{ name: 'own', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] }]
    const codeAs = async (replicaId: number) =>
      (await client.ask(apis.fetch, 12, { replicaId, maxBytes: 1_000, topics } as never)).topics[0]!
        .partitions[0]!.errorCode
    assert.deepEqual([await codeAs(102), await codeAs(-1), await isr()], [NO_TOPIC, 0, before])
  })

  test('a fetch that waits in a session is refused when its right is taken away', async () => {
    const client = await cluster.connect(await cluster.user('reader', { consume: ['foreign'] }))
    const topics = [
      { name: 'foreign', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] },
    ]
    const { sessionId } = await client.ask(apis.fetch, 12, {
      sessionEpoch: 0,
      maxBytes: 1_000,
      topics,
    } as never)
    client.send(apis.fetch, 12, {
      sessionId,
      sessionEpoch: 1,
      maxBytes: 1_000,
      minBytes: 1,
      maxWaitMs: 60_000,
      topics: [],
    } as never)
    await cluster.change('POST', '/security/acls/delete', { filters: [{ principal: 'User:reader' }] })
    assert.equal((await client.answer(apis.fetch, 12)).topics[0]!.partitions[0]!.errorCode, NO_TOPIC)
  })

  test('a forbidden topic and a missing one look alike, and a config is refused before it is looked at', async () => {
    const client = await cluster.connect(app)
    const about = async (name: string) => {
      const { topics } = await client.ask(apis.metadata, 12, { topics: [{ name }] } as never)
      return JSON.stringify([topics, await write(client, name)]).replaceAll(name, '')
    }
    assert.equal(await about('foreign'), await about('missing'))
    assert.match(await about('foreign'), /"errorCode":29/)
    const resources = [
      {
        resourceType: 4,
        resourceName: '101',
        configs: [{ name: 'log.dirs', configOperation: 0, value: '$' + '{file:/etc/passwd:root}' }],
      },
    ]
    const { responses } = await client.ask(apis.incrementalAlterConfigs, 1, { resources, validateOnly: true })
    assert.equal(responses[0]!.errorCode, KAFKA_ERRORS.CLUSTER_AUTHORIZATION_FAILED)
  })

  test('a pattern gives a member only the topics that it may know of', async () => {
    const admin = await cluster.connect(cluster.admin)
    const { nodeId } = await until('a coordinator', async () => {
      const answer = await admin.ask(apis.findCoordinator, 3, { key: 'app', keyType: 0 } as never)
      return answer.errorCode === 0 && answer
    })
    await cluster.known()
    const client = await cluster.connect(app, nodeId - 101)
    const joining = {
      groupId: 'app',
      memberId: 'm',
      memberEpoch: 0,
      instanceId: null,
      serverAssignor: null,
      rebalanceTimeoutMs: 60_000,
      subscribedTopicRegex: '.*',
      topicPartitions: [],
    }
    const { topicPartitions } = await until('an assignment', async () => {
      // On a busy machine, the names are not all looked at for the first answer.
      const { assignment } = await client.ask(apis.consumerGroupHeartbeat, 1, joining as never)
      return assignment?.topicPartitions.length ? assignment : null
    })
    assert.deepEqual(
      topicPartitions.map(({ topicId }) => topicId),
      [(await cluster.change('GET', '/topics/own')).topicId],
    )
  })

  test('a quota for a user holds for its clients, and for no other', async () => {
    const slow = await cluster.user('slow', { produce: ['own'] })
    await cluster.change('PATCH', '/quotas', { user: 'slow', limits: { producer_byte_rate: 1 } })
    const heldMs = async (user: User) =>
      (await (await cluster.connect(user)).ask(apis.produce, 9, writing('own'))).throttleTimeMs
    assert.deepEqual([(await heldMs(slow)) > 0, await heldMs(app)], [true, 0])
  })

  test('line breaks and escape codes in names stay inside one line of the log', async () => {
    const name = 'a\n{"event":"forged"}\x1b[2J<script>'
    await (await cluster.connect(app)).ask(apis.deleteGroups, 2, { groupsNames: [name] })
    assert.equal((await lineOf('audit.refused', /<script>/)).resourceName, name)
    assert.deepEqual(cluster.nodes.storage[0]!.logged('forged'), [])
  })

  test('a node that restarts serves nobody before it knows users and rights', async () => {
    const node = cluster.nodes.storage[0]!
    await node.end('SIGKILL')
    node.start()
    const client = await until('it listens', () =>
      RawClient.connect(cluster.port('PLAINTEXT')).catch(() => null),
    )
    await assert.rejects(topicsOf(client), /closed/)
    assert.deepEqual((await topicsOf(await cluster.connect(app))).sort(), ['own'])
  })
})
