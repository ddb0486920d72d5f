import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:https'
import { test } from 'node:test'
import { SEND_PLAINLY } from 'dmq-wire/rest/call-frames'
import { CallStream } from '../../packages/dmq-queue/src/call-stream.ts'
import { type ConnectOptions, connect } from '../../packages/dmq-queue/src/index.ts'
import { pemIn, SecureCluster } from '../harness/secure-cluster.ts'
import { until, within } from '../harness/until.ts'
import { RawStream } from './raw-stream.ts'
import { failureOf, PATIENTLY, QUIETLY } from './scene.ts'

const SETTINGS = { replicationFactor: 1 }

test('dmq/queue with TLS: logs in by password, token and certificate, and says what is wrong otherwise', async () => {
  await using cluster = await SecureCluster.start(1, 1)
  await cluster.change('POST', '/queues', { name: 'mails', ...SETTINGS })
  const user = await cluster.user('mailer', { send: ['mails'], work: ['mails'] })
  const { out: token } = await cluster.dmq(['login', 'mailer', '--print-token'], user, {}, user.password)
  const tlsDir = await cluster.certificates.addClient('mailer', 365)
  await cluster.known()

  const [metadata, storage] = cluster.nodes.all.map(({ url }) => url.replace('http:', 'https:')) as [
    string,
    string,
  ]
  const tls = { ca: cluster.ca }
  const password = { user: 'mailer', password: user.password }
  const open = (options: Partial<ConnectOptions>) =>
    connect({ urls: storage, timeoutMs: PATIENTLY.withinMs, ...options })
  for (const options of [
    { urls: metadata, tls, ...password },
    { tls, token: async () => token },
    { tls: { ...tls, ...pemIn(tlsDir) } },
  ]) {
    await using connection = open(options)
    const queue = connection.queue('mails')
    const [id, ran] = [await queue.send(1), Promise.withResolvers<string>()]
    queue.work(job => ran.resolve(job.id), QUIETLY)
    assert.equal(await within('the job', ran.promise), id)
  }

  for (const [options, message] of [
    [password, /is not trusted.*tls\.ca/],
    [{ tls }, /connect takes user and password/],
    [{ urls: cluster.nodes.storage[0]!.url }, /write https:/],
    [{ urls: cluster.nodes.storage[0]!.url, ...password }, /write https:.*DMQ_CA_FILE/],
    [{ urls: cluster.nodes.metadata[0]!.url, ...password }, /write https:.*DMQ_CA_FILE/],
  ] as const) {
    await using connection = open(options)
    assert.match((await failureOf(connection.queue('mails').send(1))).message, message)
  }
})

test('a worker that may not list the jobs of its queue is told so, and gets no empty list', async () => {
  await using cluster = await SecureCluster.start(1, 1)
  await cluster.change('POST', '/queues', { name: 'mails', ...SETTINGS })
  const { password } = await cluster.user('worker', { work: ['mails'] })
  await cluster.known()
  const urls = cluster.nodes.storage[0]!.url.replace('http:', 'https:')
  const login = { tls: { ca: cluster.ca }, user: 'worker', password }
  await using connection = connect({ urls, ...login, timeoutMs: PATIENTLY.withinMs })
  await assert.rejects(connection.queue('mails').jobs(), /DESCRIBE on the topic mails.scheduled/)
})

test('a stream with TLS: needs a login, judges each call, and ends with that login', async t => {
  await using cluster = await SecureCluster.start(1, 1)
  for (const name of ['mails', 'bills']) await cluster.change('POST', '/queues', { name, ...SETTINGS })
  const user = await cluster.user('mailer', { send: ['mails'] })
  const node = cluster.nodes.storage[0]!
  const url = node.url.replace('http:', 'https:')
  const basic = (password: string) => ({ authorization: `Basic ${btoa(`mailer:${password}`)}` })
  await assert.rejects(RawStream.open(node.url, basic(user.password)), { code: 'TLS_REQUIRED' })
  for (const headers of [{}, basic('wrong')])
    await assert.rejects(RawStream.open(url, headers, cluster.ca), { status: 401 })

  using stream = await RawStream.open(url, basic(user.password), cluster.ca)
  const write = async (topic: string) =>
    (await stream.call('writeRecords', `/records/${topic}`, '{"value":"1"}')).status
  assert.deepEqual([await write('mails'), await write('bills')], [200, 403])
  assert.equal((await stream.call('receiveJobs', '/queues/mails/receive', {})).status, 403)
  await until('the refusal is logged', async () =>
    /"principal":"User:mailer".*bills|bills.*User:mailer/.test(node.output),
  )

  const calls = t.mock.method(CallStream.prototype, 'call')
  const tokenNow = async () =>
    (await cluster.dmq(['login', 'mailer', '--print-token'], user, {}, user.password)).out
  let token = await tokenNow()
  await using connection = connect({
    urls: url,
    tls: { ca: cluster.ca },
    token: () => token,
    timeoutMs: PATIENTLY.withinMs,
  })
  const queue = connection.queue('mails')
  const streamsUsed = () => new Set(calls.mock.calls.map(call => call.this)).size
  await until('a call takes a stream', () => queue.send(1).then(() => streamsUsed() === 1))
  token = await tokenNow()
  await until('another token takes another stream', () => queue.send(1).then(() => streamsUsed() === 2))

  await cluster.change('DELETE', '/security/users/mailer')
  const late = stream.send('writeRecords', '/records/mails', '{"value":"1"}')
  assert.equal((await failureOf(queue.send(1))).code, 'UNAUTHENTICATED')
  await within('the node closes the stream', stream.closed())
  assert.equal(stream.responses.get(late)?.status ?? SEND_PLAINLY, SEND_PLAINLY)
})

test('a plain receive that waits ends with its login', async () => {
  await using cluster = await SecureCluster.start(1, 1)
  await cluster.change('POST', '/queues', { name: 'mails', ...SETTINGS })
  const { password } = await cluster.user('worker', { work: ['mails'] })
  const url = `${cluster.nodes.storage[0]!.url.replace('http:', 'https:')}/api/v1/storage/queues/mails/receive`
  const headers = { 'content-type': 'application/json' }
  const waiting = request(url, { method: 'POST', auth: `worker:${password}`, ca: cluster.ca, headers })
  const ended = once(waiting, 'response').then(
    ([response]) => response.statusCode,
    error => error.code,
  )
  waiting.end('{"waitMs":60000}')
  await until('it is let in', async () => /"principal":"User:worker"/.test(cluster.nodes.storage[0]!.output))
  await cluster.change('DELETE', '/security/users/worker')
  assert.equal(await within('it ends', ended), 'ECONNRESET')
})

test('a stream: counts against the quota of its user', async () => {
  await using cluster = await SecureCluster.start(1, 1)
  await cluster.change('POST', '/queues', { name: 'mails', ...SETTINGS })
  const user = await cluster.user('mailer', { send: ['mails'] })
  const tracker = await cluster.user('tracker', { send: ['mails'] })
  const raw = await cluster.user('raw', { send: ['mails'] })
  // Without its value, the JSON of a job would be within this rate.
  for (const [name, rate] of [
    ['mailer', 1],
    ['tracker', 1],
    ['raw', 100],
  ] as const) {
    const set = await cluster.dmq(
      ['quota', 'set', '--user', name, `producer_byte_rate=${rate}`],
      cluster.admin,
    )
    assert.equal(set.code, 0, set.err)
  }
  await cluster.known()
  const headers = { authorization: `Basic ${btoa(`mailer:${user.password}`)}` }
  using stream = await RawStream.open(
    cluster.nodes.storage[0]!.url.replace('http:', 'https:'),
    headers,
    cluster.ca,
  )
  const write = () =>
    stream.call('writeRecords', '/records/mails', JSON.stringify({ value: 'x'.repeat(100_000) }))
  assert.equal((await write()).status, 200)
  const held = await write()
  assert.deepEqual([held.status, Number(held.headers['retry-after']) > 0], [429, true])

  const login = { authorization: `Basic ${btoa(`tracker:${tracker.password}`)}` }
  using other = await RawStream.open(
    cluster.nodes.storage[0]!.url.replace('http:', 'https:'),
    login,
    cluster.ca,
  )
  const add = () =>
    other.call(
      'changeTrackedJobs',
      '/queues/mails/tracked/change',
      JSON.stringify({ changes: [{ add: { value: 'x'.repeat(100_000) } }] }),
    )
  assert.deepEqual([(await add()).status, (await add()).status], [200, 429])

  using third = await RawStream.open(
    cluster.nodes.storage[0]!.url.replace('http:', 'https:'),
    { authorization: `Basic ${btoa(`raw:${raw.password}`)}` },
    cluster.ca,
  )
  const addRaw = () =>
    third.call(
      'changeTrackedJobs',
      '/queues/mails/tracked/change',
      `{"changes":[{"add":{"value":""}}]}\0${'x'.repeat(100_000)}`,
    )
  assert.deepEqual([(await addRaw()).status, (await addRaw()).status], [200, 429], 'values behind the JSON')
})
