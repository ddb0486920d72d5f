import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addressOf, hostFault, httpUrl } from 'dmq-wire/base/node-address'

test('every host that can be reached makes a URL that says the same address again', () => {
  for (const host of ['localhost', '127.0.0.1', '::1', 'fe80::1', 'node-1.example.com', 'a_b']) {
    assert.equal(hostFault(host), null, host)
    assert.deepEqual(addressOf(httpUrl(host, 9_091)), { host, port: 9_091 })
  }
  assert.deepEqual(addressOf('http://node'), { host: 'node', port: 80 })
})

test('what nobody can reach is refused where it is written, with the reason', () => {
  const faults = {
    'http://node': /is a URL/,
    'fe80::1%eth0': /has a zone/,
    '0.0.0.0': /every address of a machine/,
    '[::]': /every address of a machine/,
    'node:9091': /has a port/,
    'a b': /is not a host/,
    'a/b': /is not a host/,
    'me@node': /is not a host/,
    '': /is not a host/,
  }
  for (const [host, fault] of Object.entries(faults)) assert.match(hostFault(host) ?? 'nothing', fault, host)
  for (const url of [
    'node:9091',
    'https://node:9091',
    'http://node:9091/path',
    'http://0.0.0.0:9091',
    'http://node:0',
  ])
    assert.equal(addressOf(url), null, url)
})
