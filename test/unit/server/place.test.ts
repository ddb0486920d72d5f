import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isEveryAddress } from 'dmq-wire/base/node-address'
import { placeOf } from '../../../src/server/machine/place.ts'
import { readOptions } from '../../../src/server/options/read-options.ts'
import { spaceIn } from '../../../src/shared/io/disk-space.ts'

test('a server finds its id by its name', () => {
  for (const [voters, name, given, id, host] of [
    [null, 'box', null, 1, 'box'],
    ['a, B,c', 'b', null, 2, 'b'],
    ['a.example.org,b.example.org', 'b', null, 2, 'b.example.org'],
    ['a,b', 'b.example.org', null, 2, 'b'],
    ['10.0.0.1,10.0.0.10', '10.0.0.10', null, 2, '10.0.0.10'],
    ['host1,host2,host3', 'host4', null, 4, 'host4'],
    ['dmq-0.s,dmq-1.s,dmq-2.s', 'dmq-3.s', null, 4, 'dmq-3.s'],
    ['a,b,c', 'd', 7, 7, 'd'],
  ] as const) {
    const place = placeOf(voters, name, given)
    assert.deepEqual([place.id, place.host], [id, host], name)
  }
})

test('a server without a sure id is refused, and told what to give', () => {
  for (const [voters, name, id, text] of [
    ['a,b,c', 'd', null, /d is none of the voters a, b, c, and its name gives no id. Give --id 4/],
    ['n10,n20,n30', 'n4', null, /gives no id/],
    ['host1,host2,host3', 'other2', null, /gives no id/],
    ['a,b,c', 'd', 3, /--id 3 is not an id of a further server/],
    ['a,b,c', 'a', 2, /leave --id out/],
    ['a,b,a', 'a', null, /names a twice/],
    ['a.x,a.y', 'a', null, /may be a.x or a.y/],
    ['a:9091,b:9091', 'a', null, /has a port/],
    [' , ', 'a', null, /is empty/],
    [null, '0.0.0.0', null, /every address/],
  ] as const)
    assert.throws(() => placeOf(voters, name, id), text)
})

test('every spelling of "all addresses" is known', () => {
  assert.ok(
    ['0.0.0.0', '0', '0x0', '::', '[::]', '::0', '0:0:0:0:0:0:0:0', '::ffff:0.0.0.0'].every(isEveryAddress),
  )
  assert.ok(!['10.0.0.0', '::1', 'host0', ''].some(isEveryAddress))
})

test('options are read as DMQ_… first, and what Kubernetes sets for a Service is ignored', () => {
  const env = {
    DMQ_LOG_LEVEL: 'warn',
    LOG_LEVEL: 'debug',
    KAFKA_PORT: 'tcp://10.0.0.1:9092',
    DMQ_SERVER_PORT: 'tcp://10.0.0.1:1',
    SERVER_PORT: '7',
  }
  const { options, warnings } = readOptions({ flags: {}, env, file: null })
  assert.deepEqual([options.logLevel, options.kafkaPort, options.port], ['warn', null, 7])
  assert.deepEqual(
    warnings.map(text => text.split(' ')[2]),
    ['DMQ_SERVER_PORT', 'KAFKA_PORT'],
  )
})

test('space is counted in fragments, not in blocks of transfer', () => {
  const counts = { blocks: 10, bfree: 3, bavail: 2, bsize: 2 ** 20 }
  assert.deepEqual(spaceIn({ ...counts, frsize: 4_096 }), {
    diskBytesTotal: 40_960,
    diskBytesFree: 8_192,
    diskBytesUsed: 28_672,
  })
  assert.equal(spaceIn(counts).diskBytesFree, 2 ** 21)
})
