import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { LeaderRoutes } from '../../../../packages/dmq-queue/src/leader-routes.ts'

const SEND = { path: '/records/mails?ticket=1' } as never

function sceneOf(t: TestContext, brokers: Record<string, string | null>) {
  const scene = { now: 0, asked: [] as string[] }
  // A mock of a mock would leave the first one in place.
  t.mock.restoreAll()
  t.mock.method(performance, 'now', () => scene.now)
  const routes = new LeaderRoutes({
    urls: () => Object.keys(brokers),
    async brokerAt(url) {
      scene.asked.push(url)
      return brokers[url] ?? null
    },
  })
  /** Many responses from `url` that name a leader. Resolves with where the next call goes. */
  async function after(url: string, leader: string): Promise<string | undefined> {
    for (let i = 0; i < 20; i++) {
      routes.heard(url, SEND, { status: 200, headers: { 'x-leader-id': leader }, body: null })
      await nextTurn()
    }
    return routes.urlFor(SEND)
  }
  return Object.assign(scene, { routes, after })
}

test('calls of a queue go to the address that has answered as its leader, and those of other queues stay', async t => {
  const { routes, after } = sceneOf(t, { a: '1', b: '2', c: '3' })
  assert.equal(await after('a', '2'), 'b')
  assert.equal(routes.urlFor({ path: '/records/mails?ticket=2' } as never), 'b')
  assert.equal(routes.urlFor({ path: '/records/other' } as never), undefined)
  assert.equal(await after('b', '3'), 'c')
})

test('a client with one address asks nobody, and one whose leader is out of reach stays', async t => {
  const alone = sceneOf(t, { proxy: '1' })
  assert.deepEqual([await alone.after('proxy', '2'), alone.asked], [undefined, []])
  const { after, asked } = sceneOf(t, { a: '1', b: null })
  assert.deepEqual([await after('a', '2'), asked], [undefined, ['a', 'b']])
})

test('an address that has failed is used again only after a later search', async t => {
  const scene = sceneOf(t, { a: '1', b: '2' })
  await scene.after('a', '2')
  scene.routes.forget('b')
  assert.equal(await scene.after('a', '2'), undefined)
  scene.now += 5_000
  assert.equal(await scene.after('a', '2'), 'b')
})

test('an address that leads to several brokers is left for good', async t => {
  const scene = sceneOf(t, { a: '1', balancer: '2' })
  assert.equal(await scene.after('a', '2'), 'balancer')
  assert.equal(await scene.after('balancer', '2'), undefined)
  scene.now += 60_000
  assert.equal(await scene.after('a', '2'), undefined)
})
