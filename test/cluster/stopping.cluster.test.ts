import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { test } from 'node:test'
import { ClusterKey } from '../../src/shared/io/cluster-key.ts'
import { REPLICATION_SESSION, type Session } from '../../src/shared/io/session.ts'
import { SessionNetwork } from '../../src/shared/io/session-network.ts'
import { Cluster } from '../harness/cluster.ts'
import { CLUSTER_KEY } from '../harness/program.ts'
import { until } from '../harness/until.ts'

/** Opens a session as another storage node does. Null: the handshake has failed. */
async function follow(url: string) {
  const [opened, closed] = [Promise.withResolvers<Session>(), Promise.withResolvers<string>()]
  new SessionNetwork(new ClusterKey(CLUSTER_KEY), REPLICATION_SESSION).dial(
    url,
    { brokerId: 102, brokerEpoch: 1, incarnationId: 'a follower' },
    { respond: async () => ({ status: 404, body: [] }), opened: opened.resolve, closed: closed.resolve },
  )
  const session = await Promise.race([opened.promise, closed.promise.then(() => null)])
  return session && { session, closed: closed.promise }
}

test('a storage node stops, although a follower proves its key after all sessions were ended', async () => {
  await using cluster = await Cluster.start({ metadata: 1, storage: 1 })
  const node = cluster.storage[0]!
  const follower = { brokerId: 102, host: 'localhost', port: 1, incarnationId: 'a follower' }
  assert.equal((await cluster.write('POST', '/brokers', follower)).status, 201)
  const early = await until('the node answers on a session', async () => {
    const follower = await follow(node.url)
    const answer = await follower?.session.request('anything', Buffer.alloc(0), 120_000).catch(() => null)
    return answer && follower
  })

  await using relay = createServer(follower => {
    const leader = connect(node.entry.port, 'localhost')
    for (const socket of [follower, leader]) socket.on('error', () => {})
    leader.on('close', () => follower.destroy()).pipe(follower)
    follower.once('data', async request => {
      follower.pause()
      leader.write(request)
      await early.closed
      follower.pipe(leader)
    })
  })
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  const { port } = relay.address() as AddressInfo
  await until('the node waits for a proof', () => follow(`http://127.0.0.1:${port}`))

  assert.equal(await node.end('SIGTERM'), 0)
  assert.equal(await early.closed, 'the other side ended it: this storage node is stopping')
})
