import assert from 'node:assert/strict'
import { test } from 'node:test'
import { foreignPageFault } from '../../../../src/shared/http/foreign-pages.ts'
import { OwnHosts } from '../../../../src/shared/http/own-hosts.ts'

const own = new OwnHosts(['node1.dmq.example.com', 'LoadBalancer.example.org'])

function isRefused(method: string, headers: Record<string, string>): boolean {
  return foreignPageFault({ method, headers: { host: 'localhost:9091', ...headers } }, own) !== undefined
}

test('what a browser sends for a page of another site changes nothing', () => {
  const evil = { origin: 'https://evil.example', 'sec-fetch-site': 'cross-site' }
  for (const method of ['POST', 'PUT', 'PATCH', 'DELETE']) {
    assert.ok(isRefused(method, evil))
    assert.ok(isRefused(method, { origin: 'https://evil.example' }), 'a browser that names no site')
    assert.ok(isRefused(method, { 'sec-fetch-site': 'cross-site' }))
    assert.ok(isRefused(method, { origin: 'http://localhost:3000', 'sec-fetch-site': 'same-site' }))
    assert.ok(
      isRefused(method, { origin: 'null' }),
      'a page from a file, or from a frame that hides its site',
    )
  }
})

test('clients, and the pages of the node itself, are served', () => {
  assert.ok(!isRefused('POST', {}), 'curl')
  assert.ok(!isRefused('POST', { origin: 'http://localhost:9091', 'sec-fetch-site': 'same-origin' }))
  assert.ok(!isRefused('POST', { 'sec-fetch-site': 'none' }), 'typed by the user')
  assert.ok(
    !isRefused('GET', { origin: 'https://evil.example' }),
    'the browser keeps the answer from the page',
  )
})

test('a name that somebody may have registered to lead here is refused, also for reading', () => {
  for (const host of [
    'evil.example',
    'evil.example:9091',
    'localhost.evil.example',
    '127.0.0.1.evil.example',
  ])
    for (const method of ['GET', 'POST']) assert.ok(isRefused(method, { host }), host)
})

test('addresses, loopback and configured names are names of the node', () => {
  const hosts = [
    '127.0.0.1:9091',
    '[::1]:9091',
    '[::1]',
    '10.0.0.7',
    'localhost',
    'LOCALHOST:80',
    'node1.dmq.example.com:9091',
    'loadbalancer.example.org.',
  ]
  for (const host of hosts) assert.ok(!isRefused('POST', { host }), host)
})

test('a name that any machine of the local network can announce is none', () => {
  for (const host of ['neighbour.local', 'host4', 'host4.', 'printer.lan:9091', 'ip-10-0-0-7.ec2.internal'])
    assert.ok(isRefused('GET', { host }), host)
})

test('a name of the certificate that the node has shown is its own', () => {
  const certificate = () => ({ checkHost: (name: string) => (name === 'dmq' ? name : undefined) })
  assert.deepEqual([own.has('dmq:9091', certificate), own.has('other:9091', certificate)], [true, false])
})
