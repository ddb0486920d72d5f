import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AuditShipper } from '../../../src/server/security/audit-shipper.ts'
import { SavedAuditEvents } from '../../../src/server/security/saved-audit-events.ts'
import type { HttpSender } from '../../../src/shared/io/http-client.ts'
import { Audit } from '../../../src/shared/security/audit.ts'
import type { AuditEvent } from '../../../src/shared/security/audit-event.ts'
import { MemoryDisk } from '../../harness/disks/memory-disk.ts'
import { FakeClock } from '../metadata-node/consensus/fake-clock.ts'
import { Machine } from '../shared/metadata/machine.ts'

/** The runs of one node, whose audit log has a leader only while `isLed`. */
class Node {
  readonly disk = new MemoryDisk()
  readonly saved = new SavedAuditEvents(this.disk, '/data')
  readonly clock = new FakeClock()
  readonly lines: string[] = []
  readonly stored: AuditEvent[] = []
  isLed = false

  constructor() {
    this.disk.makeFolder('/data')
  }

  start(): { readonly audit: Audit; readonly shipper: AuditShipper } {
    const { clock, saved } = this
    clock.now += 1
    const audit = new Audit({ clock, tell() {}, node: 'storage-1', isClosed: () => true, hasLog: () => true })
    const [without, led] = [new Machine().image, new Machine().withBrokers(1).image]
    const http: HttpSender = {
      send: async ({ body }) => {
        this.stored.push(...JSON.parse(`${body}`).events)
        return { status: 204, headers: {}, body: null }
      },
    }
    const shipper = new AuditShipper({
      audit,
      saved,
      http,
      clock,
      image: () => (this.isLed ? led : without),
      log: (_level, _event, text) => this.lines.push(text),
    })
    shipper.metadataChanged()
    return { audit, shipper }
  }
}

async function stop(shipper: AuditShipper): Promise<void> {
  await shipper.stop()
  shipper.saveUnsent()
}

test('audit: saved events outlive further stops and a crash, and their file goes when they are stored', async () => {
  const node = new Node()
  for (let i = 0; i < 2; i++) await stop(node.start().shipper)
  const saved = node.saved.read()
  assert.deepEqual(
    saved.map(({ action }) => action),
    ['started', 'stopping', 'started', 'stopping'],
  )

  const crashed = node.start()
  await node.clock.pass(1_000)
  await crashed.shipper.stop()
  node.isLed = true
  node.start()
  await node.clock.pass(1_000)
  assert.deepEqual(node.stored.slice(0, -1), saved)
  assert.equal(node.disk.exists(node.saved.path), false)
})

test('audit: a node that stops with a full buffer saves how many events it has dropped', async () => {
  const node = new Node()
  const { audit, shipper } = node.start()
  while (audit.queue.dropped === 0) audit.ofNode('started')
  await stop(shipper)
  const { type, count } = node.saved.read().at(-1)!
  assert.deepEqual([type, count], ['gap', audit.queue.dropped])
})

test('audit: a damaged file of saved events is reported, and holds up no later event', async () => {
  for (const content of ['[{"id":', '[{}]']) {
    const node = new Node()
    node.disk.replaceFile(node.saved.path, Buffer.from(content))
    node.isLed = true
    node.start()
    await node.clock.pass(1_000)
    assert.match(node.lines[0]!, /cannot be read from .*unsent-audit-events\.json/)
    assert.deepEqual(
      node.stored.map(({ action }) => action),
      ['started'],
    )
  }
})

test('audit: events that cannot be saved are reported as lost', async t => {
  const node = new Node()
  t.mock.method(node.disk, 'replaceFile', () => assert.fail('ENOSPC'))
  await stop(node.start().shipper)
  assert.match(node.lines[0]!, /^2 audit events are lost.*ENOSPC/)
})
