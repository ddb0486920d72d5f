import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { allowing } from '../../src/shared/security/application-acls.ts'
import { AUDIT_TOPIC, type AuditEvent } from '../../src/shared/security/audit-event.ts'
import * as apis from '../harness/kafka/apis.ts'
import type { RawClient } from '../harness/kafka/raw-client.ts'
import { batch, fetchRequest, produceRequest } from '../harness/kafka/requests.ts'
import type { User } from '../harness/kafka/sasl-client.ts'
import { METADATA, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'

const named = (name: string) => ({ name, topicId: '00000000-0000-0000-0000-000000000000' })

describe('the audit log', () => {
  let cluster: SecureCluster
  let shop: User
  let oscar: User
  let marks = 0
  before(async () => {
    cluster = await SecureCluster.start(1, 1, [], ['--trusted-proxies', '127.0.0.1,::1'])
    await cluster.topic('orders')
    shop = await cluster.user('shop', { produce: ['orders'], consume: ['*'] })
    oscar = await cluster.user('oscar', {}, { roles: ['operator'] })
  })
  after(() => cluster[Symbol.asyncDispose]())

  const rest = (user: User, method: string, path: string, body?: object) =>
    cluster.ask(cluster.nodes.metadata[0]!, method, METADATA + path, body, { user })
  async function allEvents(): Promise<AuditEvent[]> {
    const { status, text } = await rest(cluster.admin, 'GET', `/records/${AUDIT_TOPIC}?limit=100000`)
    const lines =
      status === 200
        ? text
            .trim()
            .split('\n')
            .map(line => JSON.parse(line))
        : []
    return lines.flatMap(({ value }) => (value === undefined ? [] : JSON.parse(value)))
  }
  const eventLike = (wanted: Partial<AuditEvent>) =>
    until(`the event ${JSON.stringify(wanted)}`, async () =>
      (await allEvents()).find(event =>
        Object.entries(wanted).every(([field, value]) => event[field as keyof AuditEvent] === value),
      ),
    )
  async function commit(client: RawClient, groupId: string): Promise<void> {
    const topics = [
      {
        ...named('orders'),
        partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: null }],
      },
    ]
    await until('the commit is taken', async () => {
      await client.ask(apis.findCoordinator, 3, { key: groupId, keyType: 0 } as never)
      return (
        (await client.ask(apis.offsetCommit, 8, { groupId, memberId: '', topics } as never)).topics[0]!
          .partitions[0]!.errorCode === 0
      )
    })
  }

  test("who wrote and read a topic, and what a secret did: over Kafka's protocol and over REST", async () => {
    const client = await cluster.connect(shop)
    await client.ask(apis.produce, 9, produceRequest(named('orders'), batch(3)))
    await client.ask(apis.fetch, 12, fetchRequest(named('orders')) as never)
    await client.ask(apis.deleteRecords, 2, {
      topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1 }] }],
      timeoutMs: 60_000,
    })
    client.close()
    await rest(shop, 'GET', '/records/orders?filter=words-of-a-record')

    const { credential } = await eventLike({
      type: 'login',
      principal: 'User:shop',
      listener: 'SASL_SSL',
      mechanism: 'SCRAM-SHA-256',
    })
    for (const [type, listener] of [
      ['write', 'SASL_SSL'],
      ['read', 'SASL_SSL'],
      ['read', 'REST'],
      ['refused', 'SASL_SSL'],
    ] as const)
      await eventLike({
        type,
        listener,
        credential: credential!,
        resourceName: 'orders',
        address: '127.0.0.1',
        node: 'storage-101',
      })
    const { out } = await cluster.dmq(
      ['audit', '--topic', 'orders', '--type', 'read', '--since', '1h'],
      cluster.admin,
    )
    assert.match(out, /^(\S+Z {2}User:shop from 127.0.0.1 \(\S+, secret \d+\) {2}read topic orders\n){2}$/)
  })

  test('who reset or deleted a group, deleted records, or changed a topic: by every way in', async () => {
    const admin = await cluster.connect(cluster.admin)
    for (const group of ['by-rest', 'by-kafka']) await commit(admin, group)
    const client = await cluster.connect(oscar)
    await client.ask(apis.deleteGroups, 2, { groupsNames: ['by-kafka'] })
    const shared = {
      groupId: 'shared',
      topics: [{ topicName: 'orders', partitions: [{ partitionIndex: 0, startOffset: 1 }] }],
    }
    await until(
      'the share group is reset',
      async () => (await admin.ask(apis.alterShareGroupOffsets, 0, shared)).errorCode === 0,
    )
    await admin.ask(apis.deleteShareGroupOffsets, 0, shared)
    await client.ask(apis.deleteRecords, 2, {
      topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1 }] }],
      timeoutMs: 60_000,
    })
    await client.ask(apis.deleteTopics, 5, { topicNames: ['never-there'], timeoutMs: 60_000 } as never)
    await rest(oscar, 'POST', '/consumer-groups/by-rest/offsets', { to: 'latest', dryRun: true })
    await rest(oscar, 'POST', '/consumer-groups/by-rest/offsets', { to: 'earliest' })
    await rest(oscar, 'DELETE', '/consumer-groups/by-rest')
    await rest(oscar, 'DELETE', '/records/orders?before=2')
    await rest(oscar, 'PATCH', '/topics/orders', { config: { 'retention.ms': '-1' } })
    for (const one of [admin, client]) one.close()

    const change = (action: string, resourceName: string) =>
      eventLike({ type: 'change', principal: 'User:oscar', action, resourceName })
    await change('DeleteGroups', 'by-kafka')
    await eventLike({ principal: 'User:admin', action: 'POST /topics', resourceName: 'orders' })
    await change('DELETE /consumer-groups/:groupId', 'by-rest')
    assert.match((await change('DeleteRecords', 'orders')).detail!, /"offset":1/)
    assert.match((await change('DELETE /records/:topic', 'orders')).detail!, /"before":"?2/)
    assert.match((await change('POST /consumer-groups/:groupId/offsets', 'by-rest')).detail!, /earliest/)
    const passedOn = await eventLike({ principal: 'User:oscar', resourceName: 'never-there' })
    assert.deepEqual([passedOn.listener, passedOn.error], ['SASL_SSL', 'UNKNOWN_TOPIC'])
    await eventLike({
      principal: 'User:oscar',
      resourceName: 'orders',
      detail: '{"config":{"retention.ms":"-1"}}',
    })
    await eventLike({ action: 'OffsetCommit', principal: 'User:admin', resourceName: 'by-kafka' })
    for (const action of ['AlterShareGroupOffsets', 'DeleteShareGroupOffsets'])
      await eventLike({ action, principal: 'User:admin', resourceName: 'shared' })
    // The administrator was made with the files of a node.
    await eventLike({ principal: 'Node:metadata-1', resourceType: 'USER', resourceName: 'admin' })
  })

  /** Resolves with what `dmq audit` says of the changes of a topic, once all earlier events of the node are stored. */
  async function changesOf(topic: string, ...more: string[]): Promise<string[]> {
    const mark = `mark-${++marks}`
    await rest(oscar, 'DELETE', `/topics/${mark}`)
    await eventLike({ resourceName: mark })
    const { out } = await cluster.dmq(['audit', '--topic', topic, '--type', 'change', ...more], cluster.admin)
    return out.split('\n').flatMap(line => line.split('  change ')[1] ?? [])
  }

  test('the log tells who has added, read and removed jobs', async () => {
    for (const words of [
      'queue create bills',
      'job send bills --value 1 --id bill-7',
      'job log bills bill-7',
    ])
      assert.equal((await cluster.dmq(words.split(' '), cluster.admin)).code, 0, words)
    for (const type of ['write', 'read'] as const)
      await eventLike({ type, resourceName: 'bills.scheduled', principal: 'User:admin' })
    await cluster.dmq(['job', 'remove', 'bills', 'bill-7'], cluster.admin)
    await eventLike({
      action: 'POST /queues/:groupId/remove',
      resourceName: 'bills',
      principal: 'User:admin',
    })
  })

  test('a search for a topic finds its creation and deletion with a queue, and a cancelled job', async () => {
    const run = async (words: string) =>
      assert.equal((await cluster.dmq(words.split(' '), cluster.admin)).code, 0, words)
    await run('queue create pay')
    await run('job send pay --value 1 --delay 3d --id salary-7')
    const { topic: schedule } = await until(
      'the schedule is there',
      async () => (await rest(oscar, 'GET', '/queues/pay')).body.schedule,
    )
    const cancellation = { action: 'cancel delayed jobs', resourceName: schedule, principal: 'User:admin' }
    await eventLike({ type: 'write', resourceName: schedule })
    assert.ok(!(await allEvents()).some(({ action }) => action === cancellation.action))
    await cluster.dmq(['produce', schedule, '--json'], cluster.admin, {}, '{"key":"salary-7","value":null}')
    await eventLike(cancellation)
    await run('queue delete pay --yes')
    await eventLike({ action: 'DELETE /queues/:groupId', resourceType: 'TOPIC', resourceName: schedule })
    assert.deepEqual(await changesOf('dlq.pay', '--contains', '/queues'), [
      'POST /queues topic dlq.pay',
      'DELETE /queues/:groupId topic dlq.pay',
    ])
  })

  test('a search for a topic finds the ACLs that covered it: by name, prefix and wildcard, however they came and went', async () => {
    const acl = (resourceName: string, patternType: 'LITERAL' | 'PREFIXED') => ({
      ...allowing('User:bob', 'READ', 'TOPIC', resourceName),
      patternType,
    })
    await cluster.change('POST', '/security/users', { name: 'bob', acls: [acl('wages', 'LITERAL')] })
    const acls = [
      acl('wag', 'PREFIXED'),
      acl('*', 'LITERAL'),
      acl('wag', 'LITERAL'),
      acl('wages.', 'PREFIXED'),
    ]
    await cluster.change('POST', '/security/acls', { acls })
    await cluster.change('POST', '/security/acls/delete', {
      filters: [{ principal: 'User:bob', patternType: 'PREFIXED' }],
    })
    const text = (name: string, verb: string) =>
      `topic ${name}: ACL ${verb}: User:bob is allowed READ on topic ${name}`
    assert.deepEqual((await changesOf('wages', '--contains', 'User:bob')).sort(), [
      `POST /security/acls ${text('*', 'added')}`,
      `POST /security/acls ${text('wag*', 'added')}`,
      `POST /security/acls/delete ${text('wag*', 'removed')}`,
      `POST /security/users ${text('wages', 'added')}`,
    ])
  })

  test('the topics of a reassignment or an election have an event each, with the address that a trusted proxy names', async () => {
    const partitions = ['orders', 'orders', 'not-there'].map((topic, partition) => ({ topic, partition }))
    const asker = { user: oscar, headers: { 'x-forwarded-for': '192.0.2.7' } }
    for (const [path, body] of [
      ['/reassignments', partitions.map(one => ({ ...one, replicas: [101] }))],
      ['/elections', { type: 'PREFERRED', partitions }],
    ] as const) {
      await cluster.ask(cluster.nodes.metadata[0]!, 'POST', METADATA + path, body, asker)
      for (const resourceName of ['orders', 'not-there']) {
        const { address, proxy } = await eventLike({
          action: `POST ${path}`,
          resourceType: 'TOPIC',
          resourceName,
        })
        assert.match(`${address} ${proxy}`, /^192.0.2.7 (127.0.0.1|::1)$/)
      }
    }
  })

  test('fields that a route ignores neither hide its event nor name another subject', async () => {
    await cluster.topic('payroll')
    await cluster.user('leaver')
    assert.ok((await rest(oscar, 'DELETE', '/topics/payroll', { dryRun: true })).status < 300)
    await rest(cluster.admin, 'DELETE', '/security/users/leaver', { name: 'another' })
    const events = [
      await eventLike({ principal: 'User:oscar', type: 'change', resourceName: 'payroll' }),
      await eventLike({ action: 'DELETE /security/users/:user', resourceName: 'leaver' }),
    ]
    assert.deepEqual(
      events.map(({ detail }) => detail),
      [undefined, undefined],
    )
  })

  test('a token leads back to the secret that it was given for, and a change names the node that passed it on', async () => {
    const { body } = await rest(oscar, 'POST', '/security/login', {})
    await cluster.ask(cluster.nodes.metadata[0]!, 'DELETE', `${METADATA}/topics/by-token`, undefined, {
      headers: { authorization: `Bearer ${body.token}` },
    })
    const { credential } = await eventLike({ resourceName: 'by-token' })
    assert.match((await eventLike({ detail: `made ${credential}` })).credential!, /^secret \d+$/)
    await eventLike({ resourceName: 'never-there', via: 'storage-101' })
  })

  test("while rights are off, Kafka's clients still cannot read it or change its retention", async () => {
    await cluster.change('PATCH', '/security', { rights: 'off' })
    await cluster.known()
    const client = await cluster.connect(shop)
    const fetched = await client.ask(apis.fetch, 12, fetchRequest(named(AUDIT_TOPIC)) as never)
    const configs = [{ name: 'retention.ms', configOperation: 0, value: '1' }]
    const altered = await client.ask(apis.incrementalAlterConfigs, 1, {
      resources: [{ resourceType: 2, resourceName: AUDIT_TOPIC, configs }],
    } as never)
    client.close()
    await cluster.change('PATCH', '/security', { rights: 'enforced', force: true })
    assert.deepEqual(
      [fetched.topics[0]!.partitions[0]!.errorCode, altered.responses[0]!.errorCode],
      Array(2).fill(KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED),
    )
  })

  test('no event has a password, a secret or a record', async () => {
    await cluster.user('ada', {}, { password: 'a-long-chosen-password' })
    await rest({ ...shop, username: 'typed-into-the-wrong-field' }, 'GET', '/topics')
    await eventLike({ resourceName: 'ada' })
    await eventLike({ type: 'loginFailed', detail: 'there is no such user' })
    const all = JSON.stringify(await allEvents())
    for (const text of [
      'a-long-chosen-password',
      'typed-into',
      'words-of-a-record',
      shop.password,
      cluster.admin.password,
    ])
      assert.ok(!all.includes(text), text)
  })

  test('nobody writes or deletes it; an administrator changes its retention, which is an event', async () => {
    const admin = await cluster.connect(cluster.admin)
    const produced = await admin.ask(apis.produce, 9, produceRequest(named(AUDIT_TOPIC), batch(1)))
    const deleted = await admin.ask(apis.deleteRecords, 2, {
      topics: [{ name: AUDIT_TOPIC, partitions: [{ partitionIndex: 0, offset: -1 }] }],
      timeoutMs: 1,
    })
    admin.close()
    for (const { topics } of [produced, deleted])
      assert.equal(topics[0]!.partitions[0]!.errorCode, KAFKA_ERRORS.INVALID_TOPIC_EXCEPTION)
    const topic = `/topics/${AUDIT_TOPIC}`
    const forged = await cluster.ask(cluster.nodes.storage[0]!, 'POST', '/api/v1/storage/audit-events', {
      events: [{ id: 'forged' }],
    })
    const answers = [
      await rest(cluster.admin, 'DELETE', `${topic}?force=true`),
      await rest(cluster.admin, 'DELETE', `/records/${AUDIT_TOPIC}?before=1`),
      await rest(cluster.admin, 'PATCH', topic, { config: { 'cleanup.policy': 'compact' } }),
      await rest(cluster.admin, 'PATCH', topic, { config: { 'retention.ms': null } }),
      await rest(oscar, 'PATCH', topic, { config: { 'retention.ms': '1' } }),
      await rest(shop, 'GET', `/records/${AUDIT_TOPIC}`),
      forged,
      await rest(cluster.admin, 'PATCH', topic, { config: { 'retention.ms': '31536000000' } }),
    ]
    assert.deepEqual(
      answers.map(({ status }) => status),
      [409, 400, 409, 409, 403, 403, 403, 200],
    )
    await eventLike({
      principal: 'User:admin',
      resourceName: AUDIT_TOPIC,
      detail: '{"config":{"retention.ms":"31536000000"}}',
    })
  })

  test('while it cannot be stored the cluster serves, and the events arrive later; a crash shows as a start without a stop', async () => {
    const [storage] = cluster.nodes.storage
    await storage!.end('SIGKILL')
    assert.equal((await rest(cluster.admin, 'POST', '/security/users', { name: 'meanwhile' })).status, 201)
    const { text } = await cluster.ask(cluster.nodes.metadata[0]!, 'GET', '/metrics')
    assert.match(text, /^dmq_audit_unstored_events [1-9]/m)
    storage!.start()
    await eventLike({ resourceName: 'meanwhile' })
    const ofNode = async () =>
      (await allEvents()).filter(({ type, node }) => type === 'node' && node === 'storage-101')
    await until(
      'the second start is stored',
      async () => new Set((await ofNode()).map(({ id }) => id)).size === 2,
    )
    assert.deepEqual(new Set((await ofNode()).map(({ action }) => action)), new Set(['started']))
  })

  test('when all nodes stop at once, their last events and counts are stored after the next start', async () => {
    const last = await cluster.user('last', {})
    for (let i = 0; i < 3; i++) (await cluster.connect(last)).close()
    const { all, metadata, storage } = cluster.nodes
    for (const node of [...storage, ...metadata]) await node.end('SIGTERM')
    // The storage node may still store its own last events before it gives up the audit log. The others cannot.
    for (const node of metadata) assert.equal(node.logged('audit.saved').length, 1)
    for (const node of all) assert.deepEqual(node.logged('audit.unstored'), [])

    for (const node of all) node.start()
    await cluster.nodes.ready()
    await eventLike({ type: 'login', principal: 'User:last', count: 2 })
    for (const node of ['metadata-1', 'storage-101'])
      await eventLike({ type: 'node', action: 'stopping', node })
  })
})
