import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isPrivate } from 'dmq-wire/security/caller'
import { behindProxies, parseTrustedProxies } from '../../../../src/shared/security/trusted-proxies.ts'

const PROXIES = parseTrustedProxies('10.1.0.0/16, ::1,127.0.0.1')
const originOf = (address: string, header: string) =>
  behindProxies({ listener: 'REST', address, isEncrypted: false }, header, PROXIES)

test('X-Forwarded-For: the caller is the last address that a trusted proxy has written', () => {
  for (const [socket, header, expected] of [
    ['10.1.0.1', '192.0.2.7', '192.0.2.7'],
    ['10.1.0.1', '10.9.9.9, 192.0.2.7, 10.1.0.2', '192.0.2.7'],
    ['10.1.0.1', '192.0.2.7:4711', '192.0.2.7'],
    ['::1', '[2001:DB8:0::7]:4711', '2001:db8::7'],
    ['::1', '::ffff:192.0.2.7', '192.0.2.7'],
    ['10.2.0.1', '192.0.2.7', '10.2.0.1'],
    ...['unknown', '*', '10.0.0.0/8', '', 'fe80::1%a b'].map(wrong => [
      '10.1.0.1',
      `192.0.2.7, ${wrong}`,
      '10.1.0.1',
    ]),
  ])
    assert.equal(originOf(socket!, header!).address, expected, `${socket}: ${header}`)
})

test('X-Forwarded-For: the socket alone decides whether a password may travel without TLS', () => {
  assert.equal(isPrivate(originOf('10.1.0.1', '127.0.0.1')), false)
  assert.equal(isPrivate(originOf('127.0.0.1', '192.0.2.7')), true)
})

test('trusted proxies: a name or a wildcard is refused', () => {
  for (const text of ['*', 'ingress.test', '10.0.0.0/33'])
    assert.throws(() => parseTrustedProxies(text), /expected IP addresses, or networks/)
})
