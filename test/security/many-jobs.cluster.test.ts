// A change of many jobs, or of a flow, checks all its permissions before it changes anything.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import { Reject } from '../../packages/dmq-queue/src/index.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { PATIENTLY, QUIETLY, Scene } from '../queue-client/scene.ts'

let scene: Scene
before(async () => {
  const users = {
    mailer: { work: ['mails'], consume: ['dlq.mails'] },
    oncall: { roles: ['operator'] },
    office: { manage: ['orders', 'rows'] },
  }
  const queues = Object.fromEntries(['orders', 'steps', 'rows', 'events', 'mails'].map(name => [name, {}]))
  scene = await Scene.start({ queues, security: { users } })
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const queueOf = (user: string, name: string) => scene.connect(scene.cluster.login(user)).queue(name)

function changeJobs(user: string, queue: string, body: object) {
  const { password } = scene.cluster.login(user)
  return ask('POST', `${scene.cluster.restUrl}/api/v1/metadata/queues/${queue}/change-jobs`, body, {
    authorization: `Basic ${btoa(`${user}:${password}`)}`,
  })
}

test('a removal that is refused for the children of a dead flow leaves it in the counts', async () => {
  const orders = queueOf('admin', 'orders')
  queueOf('admin', 'steps').work(() => Promise.reject(new Reject('a bug')), QUIETLY)
  await orders.send({}, { id: 'order', children: [{ queue: 'steps', value: {} }] })
  await until('it is dead', async () => (await orders.job('order'))?.phase === 'dead')
  await scene.cluster.deadLetters('orders', { atLeast: 1, ...PATIENTLY })
  await assert.rejects(queueOf('office', 'orders').remove('order'), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  assert.equal((await orders.counts()).dead, 1)
})

test('a worker neither purges nor removes many jobs, and an operator does so only without a filter', async () => {
  await queueOf('admin', 'mails').send({}, { key: 'acme' })
  for (const [user, change] of [
    ['mailer', { action: 'purge' }],
    ['mailer', { action: 'remove' }],
    ['oncall', { action: 'purge', filter: { key: 'acme' } }],
  ] as const)
    for (const dryRun of [true, false]) {
      const { body } = await changeJobs(user, 'mails', { ...change, state: 'unfinished', dryRun })
      assert.equal(body.error?.code, 'TOPIC_AUTHORIZATION_FAILED', `${user} ${change.action}`)
    }
  assert.equal(await queueOf('oncall', 'mails').purge(), 1)
})

test('a preview does not name the queue of a parent that the caller may not know of', async () => {
  await queueOf('admin', 'steps').send({}, { id: 'secret', children: [{ queue: 'rows', value: {} }] })
  const { body } = await changeJobs('office', 'rows', { action: 'purge', state: 'unfinished', dryRun: true })
  assert.deepEqual(body.flows.relatives, [{ queue: null, relation: 'parent', jobs: 1, ids: [] }])
})
