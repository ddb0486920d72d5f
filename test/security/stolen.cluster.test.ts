// The steps of docs/operating/stolen.md, and the rules that they rest on, with real nodes.
import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import * as apis from '../harness/kafka/apis.ts'
import type { RawClient } from '../harness/kafka/raw-client.ts'
import { logIn, type User } from '../harness/kafka/sasl-client.ts'
import { type Asker, METADATA, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'

describe('taking access away', () => {
  let cluster: SecureCluster
  before(async () => {
    cluster = await SecureCluster.start(1, 1)
  })
  after(() => cluster[Symbol.asyncDispose]())

  async function dmq(line: string): Promise<string> {
    const { code, out, err } = await cluster.dmq(line.split(' '), cluster.admin)
    assert.equal(code, 0, err)
    await cluster.known()
    return out
  }
  const whoIs = async (asker: Asker) => {
    const { status, body } = await cluster.ask(
      cluster.nodes.metadata[0]!,
      'GET',
      `${METADATA}/security/login`,
      undefined,
      asker,
    )
    return body.principal ?? status
  }
  const isOpen = (client: RawClient) =>
    client.ask(apis.metadata, 12, { topics: [] } as never).then(
      () => true,
      () => false,
    )
  const closed = (client: RawClient) => until('the connection is closed', async () => !(await isOpen(client)))
  async function getsIn(user: User): Promise<boolean> {
    const client = await cluster.connect()
    return logIn(client, user)
      .then(({ errorCode }) => errorCode === 0)
      .finally(() => client.close())
  }
  async function setByKafka(name: string, mechanism: 1 | 2, password: string): Promise<number> {
    const salt = Buffer.from('the same salt')
    const saltedPassword = pbkdf2Sync(password, salt, 4_096, 32 * mechanism, `sha${256 * mechanism}`)
    const admin = await cluster.connect(cluster.admin)
    const upsertions = [{ name, mechanism, iterations: 4_096, salt, saltedPassword }]
    const { results } = await admin
      .ask(apis.alterUserScramCredentials, 0, { deletions: [], upsertions })
      .finally(() => admin.close())
    await cluster.known()
    return results[0]!.errorCode
  }

  test('a stolen secret: the user is disabled at once, and comes back with a new one', async () => {
    const stolen = await cluster.user('billing')
    const thief = await cluster.connect(stolen)
    const { token } = (
      await cluster.ask(
        cluster.nodes.metadata[0]!,
        'POST',
        `${METADATA}/security/login`,
        {},
        { user: stolen },
      )
    ).body
    const byToken = { headers: { authorization: `Bearer ${token}` } }
    await dmq('user disable billing')
    await closed(thief)
    assert.deepEqual([await getsIn(stolen), await whoIs(byToken)], [false, 401])
    assert.match(await dmq('user list'), /billing .*nothing: it is disabled/)

    const { secret } = JSON.parse(await dmq('user password billing --json'))
    await dmq('user enable billing')
    assert.deepEqual(
      [await getsIn(stolen), await whoIs(byToken), await getsIn({ ...stolen, password: secret })],
      [false, 401, true],
    )
  })

  test('a routine rotation cuts off nobody until the old secret is retired', async () => {
    const old = await cluster.user('team:app')
    const running = await cluster.connect(old)
    const fresh = {
      ...old,
      password: JSON.parse(await dmq('user password team:app --keep-old --json')).secret,
    }
    const restarted = await cluster.connect(fresh)
    assert.deepEqual(
      [await isOpen(running), await getsIn(old), await whoIs({ user: fresh })],
      [true, true, 'User:team:app'],
    )
    await dmq('user retire-secret team:app')
    await closed(running)
    assert.deepEqual([await getsIn(old), await isOpen(restarted)], [false, true])
    restarted.close()
  })

  test('a stolen laptop: its certificate is revoked, also after a renewal, and a new key gets in', async () => {
    const folder = await cluster.certificates.addClient('ada', 1)
    const laptop = join(cluster.nodes.home, 'laptop')
    cpSync(folder, laptop, { recursive: true })
    assert.equal(await whoIs({ tlsDir: laptop }), 'User:ada')
    await dmq(`security revoke ${laptop}/tls.crt`)
    await cluster.certificates.addClient('ada', 1)
    assert.deepEqual([await whoIs({ tlsDir: laptop }), await whoIs({ tlsDir: folder })], [401, 401])
    await dmq('cert client ada --new-key')
    assert.equal(await whoIs({ tlsDir: folder }), 'User:ada')
    assert.match(await dmq('security revoked'), /certificate +[\da-f]{64}/)

    await dmq('user create ada --no-secret')
    await dmq('user delete ada')
    assert.equal(await whoIs({ tlsDir: folder }), 401)
  })

  test("Kafka's API: a new password ends the secret that DMQ made, and the same one again closes nothing", async () => {
    const made = await cluster.user('strimzi')
    assert.equal(await setByKafka('strimzi', 2, 'chosen'), 0)
    assert.equal(await getsIn(made), false)
    const chosen = { mechanism: 'SCRAM-SHA-512', username: 'strimzi', password: 'chosen' }
    assert.equal(await setByKafka('strimzi', 1, 'another'), 0)
    const client = await cluster.connect(chosen)
    const version = async () => (await cluster.change('GET', '/security/users')).version
    const before = await version()
    assert.equal(await setByKafka('strimzi', 2, 'chosen'), 0)
    assert.deepEqual([await version(), await isOpen(client)], [before, true])
    client.close()
  })

  test('a storage node passes on no credentials of an administrator, by role or by ACL', async () => {
    await cluster.user('deputy')
    await dmq('acl add deputy --cluster --operation alter')
    for (const name of ['admin', 'deputy']) assert.equal(await setByKafka(name, 1, 'of the node'), 31, name)
    assert.equal(await whoIs({ user: { ...cluster.admin, password: 'of the node' } }), 401)
  })

  test('a stolen machine: after the change of the CA, its key fits no certificate', async () => {
    const keyFile = join(cluster.tlsDirOf(cluster.nodes.metadata[0]!), 'tls.key')
    const run = async (step: string) => (await cluster.dmq(['cert', step])).out
    const stolen = readFileSync(keyFile, 'utf8')
    assert.match(await run('renew'), /leave its cluster.key alone.*systemctl reload dmq/)
    assert.equal(readFileSync(keyFile, 'utf8'), stolen)
    await run('new-ca')
    await run('renew')
    assert.notEqual(readFileSync(keyFile, 'utf8'), stolen)
  })
})
