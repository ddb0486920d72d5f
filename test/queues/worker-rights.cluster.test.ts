import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { receiptIn, receiptText } from '../../src/storage-node/delivery/workers/receipt.ts'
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

for (const direct of [true, false])
  describe(`the rights of workers of a ${direct ? 'direct' : 'plain'} queue`, () => {
    let cluster: InnerCluster
    const asAdmin = (method: string, path: string, body?: unknown) =>
      served(() => ask(method, `${cluster.url}/api/v1/metadata${path}`, body, loginOf('root')))
    const post = (user: string, path: string, body: unknown) =>
      ask('POST', `${cluster.storage[0]!.url}/api/v1/storage/queues/mails/${path}`, body, loginOf(user))
    const send = (topic: string, value: string) =>
      fetch(`${cluster.storage[0]!.url}/api/v1/storage/records/${topic}`, {
        method: 'POST',
        headers: { 'content-type': 'application/x-ndjson', ...loginOf('root') },
        body: JSON.stringify({ value }),
      }).then(answer => answer.text())
    const take = (user: string, topic: string) =>
      until(
        `a job of ${topic}`,
        async () => (await served(() => post(user, 'receive', { topic, waitMs: 1_000 }))).records[0],
      )

    before(async () => {
      const users = { root: { password: 'secret', roles: ['admin'] }, mailer: worker, fired: worker } as const
      cluster = await InnerCluster.start(1, {}, { security: { users } })
      for (const name of ['mails', 'payroll'])
        await asAdmin('POST', '/queues', { name, direct, partitions: 1, lockMs: HOUR_MS })
    })
    after(() => cluster?.[Symbol.asyncDispose]())

    // Only the receipt of a plain job names a topic.
    if (!direct)
      test('a receipt that is altered to another topic is refused, even with its checksum made right', async () => {
        await Promise.all([send('mails', 'hello'), send('payroll', 'salary')])
        const [own, foreign] = [await take('mailer', 'mails'), await take('root', 'payroll')]
        const topicId = cluster.nodes.image.topic('payroll')!.id
        const altered = topicId + own.receipt.slice(topicId.length)
        const forged = receiptText('mails', { ...receiptIn('mails', own.receipt), topicId })
        const refusals = [
          await post('mailer', 'acknowledge', { accept: [altered] }),
          await post('mailer', 'acknowledge', { accept: [forged] }),
          await post('mailer', 'receive', { accept: [foreign.receipt] }),
          await post('mailer', 'receive', { topic: 'payroll' }),
          await post('mailer', 'acknowledge', { leave: { worker: '127.0.0.1', topic: 'payroll' } }),
        ]
        assert.deepEqual(
          refusals.map(({ body }) => body.error.code),
          ['INVALID_REQUEST', ...Array(4).fill('TOPIC_AUTHORIZATION_FAILED')],
        )
        assert.deepEqual(await served(() => post('root', 'acknowledge', { renew: [foreign.receipt] })), {
          lost: [],
        })
        await served(() => post('mailer', 'acknowledge', { accept: [own.receipt] }))
      })

    test('a worker whose right is revoked while it waits sees no record, and uses no attempt', async () => {
      await send('mails', 'first')
      const accept = [(await take('fired', 'mails')).receipt]
      const waiting = post('fired', 'receive', { waitMs: 60_000, accept })
      // Its acknowledgement shows that it has been let in.
      await until('it waits', async () =>
        (await asAdmin('GET', '/queues/mails/jobs?state=running')).jobs.every(
          ({ topic }: any) => topic !== 'mails',
        ),
      )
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
