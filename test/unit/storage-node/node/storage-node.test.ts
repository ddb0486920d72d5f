import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HttpClient, HttpRequest } from '../../../../src/shared/io/http-client.ts'
import { STARTING } from '../../../../src/shared/metadata/commands/register-broker.ts'
import type { BrokerEvents } from '../../../../src/storage-node/node/events.ts'
import { MetadataNodes } from '../../../../src/storage-node/node/metadata-nodes.ts'
import { StorageNode } from '../../../../src/storage-node/node/storage-node.ts'
import type {
  StorageNodeOptions,
  StorageNodeParts,
} from '../../../../src/storage-node/node/storage-node-parts.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'
import { NODE_OPTIONS } from './node-options.ts'

const NOTHING = new Proxy({}, { get: () => () => {} }) as BrokerEvents

const TOO_MANY = 100

/** A metadata node that leads but is not ready yet. Nodes name it as the controller, but it refuses all requests for the controller. */
function unready(asked: HttpRequest[]): HttpClient {
  const send = async (request: HttpRequest) => {
    asked.push(request)
    // A node that asks without a pause would ask for ever, while no time passes.
    if (asked.length > TOO_MANY) return new Promise<never>(() => {})
    const body = request.url.endsWith('/controller')
      ? { controllerId: 1, url: 'http://m1:9091', term: 3 }
      : { error: { code: 'NOT_CONTROLLER', message: 'this node is not the controller' } }
    return { status: request.url.endsWith('/controller') ? 200 : 503, headers: {}, body }
  }
  return { send } as unknown as HttpClient
}

/** A controller that accepts everything. */
function ready(asked: HttpRequest[], statusReason = STARTING): HttpClient {
  const send = async (request: HttpRequest) => {
    asked.push(request)
    const { url } = request
    const heartbeatAnswer = { brokerStatus: 'ONLINE', currentVersion: 0, instructions: [] }
    if (url.endsWith('/controller'))
      return { status: 200, headers: {}, body: { controllerId: 1, url: 'http://m1:9091', term: 3 } }
    return {
      status: 200,
      headers: {},
      body: url.endsWith('/brokers') ? { brokerEpoch: 7, statusReason } : heartbeatAnswer,
    }
  }
  return { send } as unknown as HttpClient
}

function started(...options: Parameters<typeof startedNode>): FakeClock {
  return startedNode(...options).clock
}

function startedNode(
  http: HttpClient,
  more: Partial<StorageNodeOptions> = {},
  parts: Partial<StorageNodeParts> = {},
) {
  const clock = new FakeClock()
  const disk = new MemoryDisk()
  disk.makeFolder('/data')

  const node = new StorageNode(
    { ...NODE_OPTIONS, ...more },
    {
      metadataNodes: new MetadataNodes([{ id: 1, url: 'http://m1:9091' }], http),
      dialer: { dial: () => ({ close() {} }) },
      disk,
      clock,
      events: NOTHING,
      ...parts,
    },
  )

  node.start({ respond: async () => ({ status: 200, body: null }) })
  return { node, clock }
}

test('a controller that is not ready is asked again after a pause, not at once', async () => {
  const asked: HttpRequest[] = []
  await started(unready(asked)).pass(1_000)
  const registrations = asked.filter(({ url }) => url.endsWith('/brokers')).length
  assert.ok(registrations >= 2 && registrations <= 6, `${registrations} tries in a second`)
})

test('what the node has goes with its registration, and with every heartbeat as it is by then', async () => {
  const asked: HttpRequest[] = []
  let diskBytesFree = 100
  const resources = () => ({ diskBytesTotal: 1_000, diskBytesFree: diskBytesFree-- })
  await started(ready(asked), { resources }).pass(2_000)
  const sent = (suffix: RegExp) =>
    asked
      .filter(({ method, url }) => method === 'POST' && suffix.test(url))
      .map(({ body }) => (JSON.parse(String(body)) as { resources: object }).resources)
  const [registered] = sent(/\/brokers$/)
  assert.deepEqual(registered, { diskBytesTotal: 1_000, diskBytesFree: 100 })
  const heartbeats = sent(/\/heartbeat\/101$/)
  assert.ok(heartbeats.length >= 2, `${heartbeats.length} heartbeats`)
  assert.deepEqual(
    heartbeats,
    heartbeats.map((_, i) => ({ diskBytesTotal: 1_000, diskBytesFree: 99 - i })),
  )
})

for (const [statusReason, registrations] of [
  [STARTING, [['earlier', 5]]],
  [
    'heartbeats arrive',
    [
      ['earlier', 5],
      ['one', undefined],
    ],
  ],
] as const)
  test(`a process goes on with an unanswered registration only if that has never served: ${statusReason}`, async () => {
    const asked: HttpRequest[] = []
    const options = { unansweredId: 'earlier', previousBrokerEpoch: 5 }
    await started(ready(asked, statusReason), options).pass(2_000)

    const bodies = asked
      .filter(({ url }) => url.endsWith('/brokers'))
      .map(({ body }) => JSON.parse(String(body)))
    assert.deepEqual(
      bodies.map(body => [body.incarnationId, body.previousBrokerEpoch]),
      registrations,
    )
  })

test('a node whose disk hangs sends no heartbeats, so that others lead, and goes on when the disk answers', async () => {
  const asked: HttpRequest[] = []
  const closed: string[] = []
  let write: number | null = 1
  const dialer = { dial: () => ({ close: (reason: string) => void closed.push(reason) }) }
  const clock = started(ready(asked), {}, { recordsWrite: () => write, dialer })
  const heartbeats = async (ms: number) => {
    const before = asked.length
    await clock.pass(ms)
    return asked.slice(before).filter(({ url }) => url.endsWith('/heartbeat/101')).length
  }
  assert.ok((await heartbeats(9_000)) > 5)
  write = 2
  assert.ok((await heartbeats(9_000)) > 5, 'another write: the disk is slow, and goes on')
  await clock.pass(3_000)
  assert.equal(await heartbeats(20_000), 0)
  assert.deepEqual(closed, ['the disk of the storage node hangs'])
  write = null
  assert.ok((await heartbeats(3_000)) > 1)
})

/** The controller m1 answers nobody until `reachable` is set. Node m2 hears it all the same, and names it. */
class CutOff {
  readonly asked: HttpRequest[] = []
  reachable = false
  readonly #controller = ready(this.asked)

  async send(request: HttpRequest) {
    const isAtController = request.url.startsWith('http://m1:9091/')
    if (isAtController && !this.reachable) throw new Error('connect ECONNREFUSED 10.0.0.1:9091')
    return this.#controller.send(request)
  }
}

for (const known of [['m1', 'm2'], ['m2']])
  test(`a controller that others name, and that does not answer here, is told once; known are ${known}`, async () => {
    const eventLines: string[] = []
    const events = new Proxy({} as BrokerEvents, {
      get: (_, name) => (event: { reason?: string }) =>
        void eventLines.push(`${String(name)} ${event.reason ?? ''}`),
    })
    const http = new CutOff()
    const nodes = known.map((name, i) => ({ id: i, url: `http://${name}:9091` }))
    const client = new MetadataNodes(nodes, http as unknown as HttpClient)
    const { node, clock } = startedNode(http as unknown as HttpClient, {}, { metadataNodes: client, events })

    await clock.pass(5_000)
    const reason =
      'controller 1 does not answer at its address: http://m1:9091: connect ECONNREFUSED 10.0.0.1:9091'
    assert.deepEqual(eventLines, [`controllerMissing ${reason}`])
    assert.deepEqual(node.readiness().reasons, [`follows no controller: ${reason}`, 'not registered'])
    assert.ok(http.asked.length <= 30, `${http.asked.length} questions in 5 s`)

    http.reachable = true
    await clock.pass(1_000)
    assert.deepEqual(node.readiness(), { ready: true, reasons: [] })
  })
