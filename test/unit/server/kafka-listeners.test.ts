import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readOptions } from '../../../src/server/options/read-options.ts'
import { kafkaListeners } from '../../../src/server/storage/kafka-listeners.ts'

const SELF = { id: 101, host: 'broker1', port: 8081, url: 'http://broker1:8081', rack: null, pairedId: null }

function listeners(flags: Record<string, string>, self: object = {}) {
  return kafkaListeners(readOptions({ flags, env: {}, file: null }).options, { ...SELF, ...self })
}

test('one port, at the host of the node', () => {
  assert.deepEqual(listeners({}), [])
  assert.deepEqual(listeners({ 'kafka-port': '9092' }), [
    { name: 'KAFKA', host: 'broker1', port: 9092, advertised: { host: 'broker1', port: null } },
  ])
  const everywhere = listeners({ 'kafka-port': '9092', host: '0.0.0.0' })
  assert.deepEqual(everywhere[0]!.advertised.host, 'broker1')
})

test('several, each with what its clients are told', () => {
  const flags = {
    listeners: 'INSIDE://:9092, OUTSIDE://0.0.0.0:9093,SIX://[::1]:0',
    'advertised-listeners': 'OUTSIDE://kafka.example.org:443',
  }
  assert.deepEqual(listeners(flags), [
    { name: 'INSIDE', host: 'broker1', port: 9092, advertised: { host: 'broker1', port: null } },
    { name: 'OUTSIDE', host: '0.0.0.0', port: 9093, advertised: { host: 'kafka.example.org', port: 443 } },
    { name: 'SIX', host: '::1', port: 0, advertised: { host: '::1', port: null } },
  ])
})

test('services.json says the same, and options go first', () => {
  const self = { listeners: 'KAFKA://0.0.0.0:9092', advertisedListeners: 'KAFKA://broker1.example.org:9092' }
  assert.deepEqual(listeners({}, self)[0]!.advertised, { host: 'broker1.example.org', port: 9092 })
  const flags = { listeners: 'KAFKA://:1', 'advertised-listeners': 'KAFKA://other:2' }
  assert.deepEqual(listeners(flags, self)[0]!.advertised, { host: 'other', port: 2 })
})

test('what makes no sense is refused, with what was expected', () => {
  for (const [flags, message] of [
    [{ listeners: 'localhost:9092' }, /expected NAME:\/\/host:port, such as .* got "localhost:9092"/],
    [{ listeners: 'A://:70000' }, /expected NAME/],
    [{ listeners: 'A://:1,A://:2' }, /A is there twice/],
    [{ listeners: 'A://:1', 'advertised-listeners': 'B://host:2' }, /listener B is advertised, and nobody/],
    [
      { listeners: 'A://:1', 'advertised-listeners': 'A://0.0.0.0:2' },
      /A: "0.0.0.0" stands for every address/,
    ],
    [{ 'advertised-listeners': 'A://host:2' }, /no listeners/],
    [{ listeners: 'A://:1', 'kafka-port': '9092' }, /give one of the two/],
  ] as const)
    assert.throws(() => listeners(flags), message)
})
