import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { after, test } from 'node:test'
import { nodeUrl } from 'dmq-wire/base/node-address'
import { requestOf } from 'dmq-wire/rest/request'
import { clusterClient } from '../../../../src/clients/cli/cluster-client.ts'
import { lastKnown, leaderView, proving } from '../../../../src/clients/cli/quorum-read.ts'
import { ClusterKey } from '../../../../src/shared/io/cluster-key.ts'
import { HttpClient } from '../../../../src/shared/io/http-client.ts'
import type { RestClient } from '../../../../src/shared/protocol/rest/client/client.ts'
import type { QuorumView } from '../../../../src/shared/protocol/rest/raft-schemas.ts'
import * as routes from '../../../../src/shared/protocol/rest/routes.ts'

const KEY = new ClusterKey('a key for the tests of the CLI')
/** An address where nobody listens. */
const DEAD = 'http://localhost:1'
const CONTROLLER = '/api/v1/metadata/controller'
const STATUS = '/api/v1/raft/status'
const NOBODY = { status: 503, body: { error: { code: 'NO_CONTROLLER', message: 'no controller is known' } } }

type Answer = { status: number; body: object }

const servers: Server[] = []
after(() => {
  for (const server of servers) server.close()
})

/** A node that gives each path its answer from `answers`. `asked` has all requests. */
class FakeNode {
  readonly asked: string[] = []
  answers: Readonly<Record<string, Answer>> = {}
  url = ''

  async listen(): Promise<this> {
    const server = createServer((request, response) => {
      this.asked.push(request.url!)
      const { status, body } = this.answers[request.url!] ?? NOBODY
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
    })
    servers.push(server)
    await once(server.listen(0, 'localhost'), 'listening')
    this.url = `http://localhost:${(server.address() as AddressInfo).port}`
    return this
  }

  /** Sets the node's answers about the controller and about the quorum. */
  answerWith(controller: FakeNode | null, view: Partial<QuorumView>): void {
    this.answers = {
      [CONTROLLER]:
        controller === null ? NOBODY : { status: 200, body: { url: controller.url, nodeState: view.role } },
      [STATUS]: { status: 200, body: { voters: [], commitIndex: 0, ...view } },
    }
  }
}

async function asking<T>(urls: readonly string[], work: (client: RestClient) => Promise<T>): Promise<T> {
  const http = new HttpClient()
  try {
    return await work(proving(clusterClient(urls, 1_500, http), KEY))
  } finally {
    http.close()
  }
}

const stand = (): Promise<FakeNode> => new FakeNode().listen()

const voter = (id: number, { url }: FakeNode) => {
  const { hostname, port } = new URL(url)
  return {
    id,
    uuid: String(id),
    host: hostname,
    port: Number(port),
    matchIndex: 1,
    nextIndex: 2,
    lag: 0,
    lastContactMs: 0,
  }
}

test('what a node said tells more than that another did not answer, whoever was asked last', async () => {
  const node = await stand()
  for (const urls of [
    [node.url, DEAD],
    [DEAD, node.url],
    [DEAD, node.url, DEAD],
  ])
    await asking(urls, client =>
      assert.rejects(client.exchange(requestOf(routes.describeController), 150), {
        code: 'NO_CONTROLLER',
        message: 'no controller is known (tried for 150 ms)',
      }),
    )
})

test('a voter that nobody named is found once a controller has told where it is', async () => {
  const [named, next] = await Promise.all([stand(), stand()])
  const voters = [voter(1, named), voter(2, next)]
  named.answerWith(named, { nodeId: 1, role: 'LEADER', voters })
  next.answerWith(next, { nodeId: 2, role: 'LEADER', voters: [voters[1]!] })
  await asking([named.url], async client => {
    assert.equal((await leaderView(client, 60_000)).nodeId, 1)
    // Node 1 was removed, and knows no controller any more.
    named.answerWith(null, { nodeId: 1, role: 'FOLLOWER' })
    assert.equal((await leaderView(client, 60_000)).nodeId, 2)
  })
})

test('a node that goes on naming a controller that is none does not keep the others from being asked', async () => {
  const [stale, deposed, leads] = await Promise.all([stand(), stand(), stand()])
  stale.answerWith(deposed, { nodeId: 1, role: 'FOLLOWER' })
  deposed.answerWith(deposed, { nodeId: 2, role: 'FOLLOWER' })
  leads.answerWith(leads, { nodeId: 3, role: 'LEADER' })
  const urls = [stale, deposed, leads].map(({ url }) => url)
  await asking(urls, async client => assert.equal((await leaderView(client, 60_000)).nodeId, 3))
})

test('without a controller the node that knows of most commits tells what it knows', async () => {
  const [behind, ahead] = await Promise.all([stand(), stand()])
  behind.answerWith(null, { nodeId: 1, role: 'CANDIDATE', commitIndex: 7 })
  ahead.answerWith(null, { nodeId: 2, role: 'FOLLOWER', commitIndex: 9 })
  const known = (...urls: string[]) => asking(urls, client => lastKnown(client))
  assert.equal((await known(behind.url, DEAD, ahead.url))?.nodeId, 2)
  assert.equal((await known(ahead.url, behind.url))?.nodeId, 2)
  assert.equal(await known(DEAD), null)
})

test('an address is a URL, or host and port for short', () => {
  assert.equal(nodeUrl('localhost:9091'), 'http://localhost:9091')
  assert.equal(nodeUrl('10.0.0.7:9091/'), 'http://10.0.0.7:9091')
  assert.equal(nodeUrl('[::1]:9091'), 'http://[::1]:9091')
  assert.equal(nodeUrl('https://host/'), 'https://host')
  for (const text of [
    'nonsense',
    '',
    'localhost',
    'host:port',
    'ftp://host:1',
    'http://',
    'http://host:99999',
  ])
    assert.equal(nodeUrl(text), null, text)
})
