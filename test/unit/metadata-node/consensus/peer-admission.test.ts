import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PeerAdmission } from '../../../../src/metadata-node/consensus/peer-admission.ts'
import { ForeignNodes } from '../../../../src/shared/base/foreign-nodes.ts'
import type { Network, PeerProcess } from '../../../../src/shared/io/network.ts'

const ORIGINAL = { incarnationId: 'original', directoryUuid: 'disk' }
const COPY = { incarnationId: 'copy', directoryUuid: 'disk' }
const [HOME, ELSEWHERE] = ['http://home:9091', 'http://elsewhere:9091']

/** Node 2 is configured at `home`. */
class Bench {
  /** Processes by host. */
  readonly running = new Map<string, PeerProcess>()
  readonly probed: string[] = []
  readonly strangers = new ForeignNodes(Date.now, () => {})
  linked: PeerProcess | undefined
  linkFault: string | null = null
  readonly #network: Network = {
    connect: ({ host }, events) => {
      this.probed.push(host)
      const found = this.running.get(host)
      setImmediate(() => (found === undefined ? events.closed('refused', true) : events.opened(3, found)))
      return { send: () => true, close: () => {} }
    },
  }
  readonly #admission = new PeerAdmission(
    this.#network,
    {
      targetOf: nodeId => ({ nodeId, host: 'home', port: 9091 }),
      processOf: () => this.linked,
      isConnected: () => this.linked !== undefined,
      faultOf: () => this.linkFault,
    },
    this.strangers,
  )

  admits(process: PeerProcess, url: string, isOpen = true): Promise<boolean> {
    return this.#admission.admits({ nodeId: 2, url, process, isOpen: () => isOpen })
  }
}

const CASES: [string, PeerProcess | null, PeerProcess, boolean][] = [
  ['the process at the known address, under an alias', ORIGINAL, ORIGINAL, true],
  ['a node that has moved', null, COPY, true],
  ['a copy', ORIGINAL, COPY, false],
  ['another disk with the same id, which Raft judges', ORIGINAL, { ...COPY, directoryUuid: 'empty' }, true],
]
for (const [name, atHome, dialer, isAdmitted] of CASES)
  test(`peer admission: ${isAdmitted ? 'admits' : 'refuses'} ${name}`, async () => {
    const bench = new Bench()
    if (atHome !== null) bench.running.set('home', atHome)
    assert.equal(await bench.admits(dialer, ELSEWHERE), isAdmitted)
    assert.deepEqual(
      bench.strangers.recent.map(({ url }) => url),
      isAdmitted ? [] : [ELSEWHERE],
    )
  })

test('peer admission: a copy stays refused when its original stops', async () => {
  const bench = new Bench()
  bench.running.set('home', ORIGINAL)
  assert.equal(await bench.admits(COPY, HOME), false)
  bench.running.clear()
  assert.equal(await bench.admits(COPY, HOME), false)
})

test('peer admission: a copy of a node that has moved is refused too', async () => {
  const bench = new Bench()
  bench.running.set('elsewhere', ORIGINAL)
  assert.equal(await bench.admits(ORIGINAL, ELSEWHERE), true)
  assert.equal(await bench.admits(COPY, 'http://third:9091'), false)
})

test('peer admission: a link that only seems open does not shut out the restarted node', async () => {
  const bench = new Bench()
  bench.linked = ORIGINAL
  assert.equal(await bench.admits(COPY, HOME), true)
  assert.deepEqual(bench.probed, ['home'])
})

test('peer admission: no probe delays the process of an open link, or a pod whose name leads nowhere yet', async () => {
  const bench = new Bench()
  bench.linked = ORIGINAL
  assert.equal(await bench.admits(ORIGINAL, HOME), true)
  bench.linked = undefined
  bench.linkFault = 'no answer in 2000 ms'
  assert.equal(await bench.admits(COPY, HOME), true)
  assert.deepEqual(bench.probed, [])
})

test('peer admission: a process that has ended while its successor was asked is no stranger', async () => {
  const bench = new Bench()
  bench.running.set('home', COPY)
  assert.equal(await bench.admits(ORIGINAL, HOME, false), false)
  assert.deepEqual(bench.strangers.recent, [])
})
