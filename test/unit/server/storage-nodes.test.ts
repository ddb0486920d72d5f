import assert from 'node:assert/strict'
import { mkdirSync, mkdtempDisposableSync, renameSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { readLastNodes, writeLastNodes } from '../../../src/server/machine/last-nodes.ts'
import { memoryShare } from '../../../src/server/machine/memory-share.ts'
import { refuseUnfitNodes } from '../../../src/server/machine/node-changes.ts'
import { listenerArguments, listenersOf, refuseSharedPorts } from '../../../src/server/machine/node-ports.ts'
import { Restarts } from '../../../src/server/machine/restarts.ts'
import { type StorageSlot, storageSlots } from '../../../src/server/machine/storage-slots.ts'
import { createInternalTopic } from '../../../src/server/storage/internal-topics.ts'
import { watchSaturation } from '../../../src/server/storage/saturation.ts'
import type { Service } from '../../../src/shared/io/services.ts'
import type { StorageNode } from '../../../src/storage-node/node/storage-node.ts'
import { Machine, plainBroker, raised } from '../shared/metadata/machine.ts'

const MIB = 1024 * 1024
const PORTS = { metadataPort: 9091, storagePort: 8081, outsidePort: 9093 }
const NO_LISTENERS = { kafkaPort: null, listeners: null, advertisedListeners: null }
const PLACE = { voters: [], id: 1, host: 'host1' }
const two = storageSlots({ storageNodes: 2 }, 1, '/data') as [StorageSlot, StorageSlot]

/** A clock with one timer at a time, which the test lets run out. */
function steppedClock() {
  let [now, due, action] = [0, 0, (): void => {}]
  return {
    monotonic: () => now,
    timer(ms: number, next: () => void) {
      ;[due, action] = [now + ms, next]
      return { cancel() {} }
    },
    pass(ms: number): void {
      now += ms
    },
    fire(): void {
      now = due
      action()
    },
  }
}

test('server: the first storage node keeps its id and folder, and a gap keeps the ids behind it', () => {
  const told = (flags: Parameters<typeof storageSlots>[0]) =>
    storageSlots(flags, 2, '/data').map(({ id, portShift, folder }) => `${id} +${portShift} ${folder}`)
  assert.deepEqual(told({}), ['102 +0 /data/storage'])
  assert.deepEqual(told({ storageNodes: 2 }), ['102 +0 /data/storage', '1102 +10 /data/storage-2'])
  assert.deepEqual(told({ storageDirs: '/data, -, /c' }), ['102 +0 /data/storage', '2102 +20 /c/storage'])
  assert.throws(() => told({ storageNodes: 0 }), /runs 1 to 64/)
  assert.throws(() => told({ storageDirs: '/a,/a/' }), /names \/a twice/)
  assert.throws(() => told({ storageDirs: '/a,' }), /with commas between them/)
  assert.throws(() => told({ storageNodes: 3, storageDirs: '/a,/b' }), /names 2 directories/)
  assert.throws(() => storageSlots({ storageNodes: 2 }, 1_001, '/data'), /an id below 1000/)
})

test('server: a further node adds 10 to each port, advertised ones too, and ports that meet are refused', () => {
  const second = (flags: object, options: object) =>
    listenerArguments(
      listenersOf({ ...PORTS, ...flags }, { ...NO_LISTENERS, ...options }, PLACE, '::'),
      two[1],
    ).join(' ')
  assert.equal(second({}, {}), '--kafka-port 9102')
  assert.equal(
    second({ advertise: 'k.example.org:31092' }, {}),
    '--listeners KAFKA://[::]:9102,OUTSIDE://[::]:9103 --advertised-listeners KAFKA://host1:9102,OUTSIDE://k.example.org:31102',
  )
  assert.equal(second({}, { listeners: 'A://[::1]:7000, B://:0' }), '--listeners A://[::1]:7010, B://:0')
  assert.throws(() => second({}, { kafkaPort: 65_530 }), /would have port 65540/)
  assert.throws(
    () => refuseSharedPorts(PORTS, { ...NO_LISTENERS, kafkaPort: 9081 }, two),
    /the metadata node and storage node 1101 would both have port 9091/,
  )
})

test("server: storage nodes share --memory or the container's limit, and too little is refused", () => {
  const machine = 8_192 * MIB
  assert.equal(memoryShare(null, 2, 0, machine), null)
  assert.equal(memoryShare(1_024 * MIB, 2, 0, machine), 512 * MIB)
  assert.equal(memoryShare(null, 2, 1_024 * MIB, machine), 384 * MIB)
  assert.equal(memoryShare(null, 1, 300 * MIB, machine), 256 * MIB)
  assert.throws(() => memoryShare(null, 4, 1_024 * MIB, machine), /limit is 1024MiB, .* at least 1280MiB/)
})

test('server: refuses directories that are swapped, missing, or would leave replicas behind', async () => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'dmq-nodes-'))
  const [a, b, c] = ['a', 'b', 'c'].map(name => join(home.path, name)) as [string, string, string]
  const slotsIn = (...disks: string[]) => storageSlots({ storageDirs: disks.join() }, 1, a)
  mkdirSync(c)
  for (const { id, folder } of slotsIn(a, b)) {
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'identity.json'), JSON.stringify({ nodeId: id, directoryUuid: 'u' }))
  }
  writeLastNodes(a, { serverId: 1, nodes: slotsIn(a, b) })
  const start = (replicas: number, ...disks: string[]) =>
    refuseUnfitNodes(slotsIn(...disks), readLastNodes(a)!.nodes, a, async () => () => replicas)

  await start(3, a, b, c)
  await start(0, a)
  await assert.rejects(start(3, a), /1101 holds 3 replicas .* dmq broker decommission 1101/)
  await assert.rejects(start(3, a, c), /would start empty/)
  await assert.rejects(start(3, b, a), /The order of --storage-dirs gives the ids/)
  await assert.rejects(start(3, a, b, `${c}d`), /does not exist/)
  // A disk that has failed neither stops the server, nor the start on its replacement.
  renameSync(b, `${b}-failed`)
  await start(3, a, b)
  await start(3, a, c)
})

test('server: starts a node again after growing pauses, and gives up when none serves', () => {
  const clock = steppedClock()
  const told: string[] = []
  const restarts = new Restarts(two, {
    clock,
    log: (_level, event) => void told.push(event),
    start: async ({ id }) => void told.push(`start ${id} at ${clock.monotonic()}`),
    giveUp: () => void told.push('give up'),
  })
  const failOnce = (): void => {
    restarts.ended(two[1], 'exit code 1')
    clock.fire()
  }
  failOnce()
  failOnce()
  restarts.serves(two[1])
  clock.pass(60_000)
  failOnce()
  restarts.ended(two[0], 'exit code 1')
  assert.deepEqual(told, [
    'node.down',
    'start 1101 at 1000',
    'node.down',
    'start 1101 at 3000',
    'node.back',
    'node.down',
    'start 1101 at 64000',
    'give up',
  ])
})

test('saturation: is logged once, and only for a busy loop beside idle cores', () => {
  const linesFor = (busy: number, idle: number, cores: number): number => {
    const clock = steppedClock()
    let lines = 0
    const times = () => ({ loopBusyMs: busy * clock.monotonic(), coresIdleMs: idle * clock.monotonic() })
    watchSaturation({ clock, log: () => void lines++, times, cores })
    for (let i = 0; i < 3; i++) clock.fire()
    return lines
  }
  assert.deepEqual(
    [linesFor(0.9, 6, 8), linesFor(0.5, 6, 8), linesFor(0.9, 1, 8), linesFor(0.9, 60, 2)],
    [1, 0, 0, 0],
  )
})

test('internal topics: have a replica for each host, and wait for hosts, not for brokers', async () => {
  const machine = new Machine()
  machine.accept(raised(21))
  const bodyFor = async (...ids: number[]) => {
    const bodies: string[] = []
    const node = {
      image: machine.image,
      controller: { change: async ({ body }: { body: string }) => bodies.push(body) },
    }
    await createInternalTopic(
      '__consumer_offsets',
      node as unknown as StorageNode,
      ids.map(id => ({ id }) as Service),
    )
    return JSON.parse(bodies[0] ?? 'null')
  }
  for (const hostId of [1, 2]) {
    machine.accept(plainBroker(hostId))
    machine.accept(plainBroker(10 + hostId, { hostId }))
  }
  assert.equal((await bodyFor(1, 11, 2, 12)).replicationFactor, 2)
  assert.equal(await bodyFor(1, 2, 3), null)

  machine.withBrokers(3).setStatus(3, 'OFFLINE')
  machine.accept(raised(22))
  const { replicationFactor, allowOffline } = await bodyFor(1, 2, 3)
  assert.deepEqual({ replicationFactor, allowOffline }, { replicationFactor: 3, allowOffline: true })
})

test('--advertise-step gives each server a port of its own from the same options', () => {
  const advertised = (id: number, advertiseStep: number) =>
    listenersOf({ ...PORTS, advertise: 'k:31092', advertiseStep }, NO_LISTENERS, { ...PLACE, id }, '::')
      .advertisedListeners
  assert.deepEqual(
    [advertised(1, 2), advertised(3, 2)],
    ['KAFKA://host1:9092,OUTSIDE://k:31092', 'KAFKA://host1:9092,OUTSIDE://k:31096'],
  )
  assert.throws(() => advertised(3, 20_000), /server 3 would advertise port 71092/)
})
