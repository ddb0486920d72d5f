import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, served } from './queue-scene.ts'

const loginOf = (user: string) => ({ authorization: `Basic ${btoa(`${user}:secret`)}` })
const worker = {
  password: 'secret',
  acls: [
    { operation: 'READ', group: 'mails' },
    { operation: 'READ', topic: 'mails' },
  ],
} as const

describe('the rights of workers', () => {
  let cluster: InnerCluster
  const asAdmin = (method: string, path: string, body?: unknown) =>
    served(() => ask(method, `${cluster.url}/api/v1/metadata${path}`, body, loginOf('root')))
  const post = (user: string, path: string, body: unknown) =>
    ask('POST', `${cluster.storage[0]!.url}/api/v1/storage/queues/${path}`, body, loginOf(user))
  const send = (topic: string, value: string) =>
    fetch(`${cluster.storage[0]!.url}/api/v1/storage/records/${topic}`, {
      method: 'POST',
      headers: { 'content-type': 'application/x-ndjson', ...loginOf('root') },
      body: JSON.stringify({ value }),
    }).then(answer => answer.text())
  const take = (user: string, queue: string) =>
    until(
      `a job of ${queue}`,
      async () => (await served(() => post(user, `${queue}/receive`, { waitMs: 1_000 }))).records[0],
    )

  before(async () => {
    const users = { root: { password: 'secret', roles: ['admin'] }, mailer: worker, fired: worker } as const
    cluster = await InnerCluster.start(1, {}, { security: { users } })
    for (const name of ['mails', 'payroll'])
      await asAdmin('POST', '/queues', { name, partitions: 1, lockMs: HOUR_MS })
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  test('a worker neither gets nor ends the jobs of a queue on which it has no right', async () => {
    await send('payroll', 'salary')
    const { receipt } = await take('root', 'payroll')
    const refusals = [
      await post('mailer', 'payroll/receive', {}),
      await post('mailer', 'payroll/acknowledge', { accept: [receipt] }),
      await post('mailer', 'mails/acknowledge', { accept: [receipt] }),
      await post('mailer', 'mails/receive', { accept: [receipt] }),
    ]
    assert.deepEqual(
      refusals.map(({ body }) => body.error?.code),
      ['GROUP_AUTHORIZATION_FAILED', 'GROUP_AUTHORIZATION_FAILED', 'INVALID_REQUEST', 'INVALID_REQUEST'],
    )
    assert.deepEqual(await served(() => post('root', 'payroll/acknowledge', { renew: [receipt] })), {
      lost: [],
    })
  })

  test('a worker whose right is revoked while it waits sees no record, and uses no attempt', async () => {
    await send('mails', 'first')
    const accept = [(await take('fired', 'mails')).receipt]
    const waiting = post('fired', 'mails/receive', { waitMs: 60_000, accept })
    // Its acknowledgement shows that it has been let in.
    await until('it waits', async () => (await asAdmin('GET', '/queues/mails')).running === 0)
    const { version } = await asAdmin('POST', '/security/acls/delete', {
      filters: [{ principal: 'User:fired', resourceType: 'TOPIC' }],
    })
    await cluster.nodes.reached(version)
    await send('mails', 'second')
    assert.equal((await waiting).body.error.code, 'TOPIC_AUTHORIZATION_FAILED')
    const { value, deliveryCount } = await take('mailer', 'mails')
    assert.deepEqual([value, deliveryCount], ['second', 1])
  })
})
