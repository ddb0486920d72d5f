import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pemIn, SecureCluster } from '../../harness/secure-cluster.ts'
import { within } from '../../harness/until.ts'
import { type ConnectOptions, connect } from '../../src/clients/queue-library/index.ts'
import { failureOf, PATIENTLY, QUIETLY } from './scene.ts'

test('dmq/queue with TLS: logs in by password, token and certificate, and says what is wrong otherwise', async () => {
  await using cluster = await SecureCluster.start(1, 1)
  await cluster.change('POST', '/queues', { name: 'mails', replicationFactor: 1 })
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
  ] as const) {
    await using connection = open(options)
    assert.match((await failureOf(connection.queue('mails').send(1))).message, message)
  }
})
