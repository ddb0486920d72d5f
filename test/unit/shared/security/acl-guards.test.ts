import assert from 'node:assert/strict'
import { test } from 'node:test'
import { onTopic } from 'dmq-wire/security/acl'
import { assertHostsCanMatch } from '../../../../src/metadata-node/rest-api/security/acl-hosts.ts'
import { groupRoleWatch } from '../../../../src/server/group-role-watch.ts'
import { hostFault, hostMatches } from '../../../../src/shared/security/acl-host.ts'
import { principalWarnings, roleWarnings } from '../../../../src/shared/security/acl-principals.ts'
import { allow, deny, SecurityScene } from './scene.ts'

test('ACL host: a network has its first and last address, and none beside them', () => {
  for (const [network, inside, outside] of [
    [
      '10.1.2.0/23',
      ['10.1.2.0', '10.1.3.255', '::ffff:10.1.2.7'],
      ['10.1.1.255', '10.1.4.0', '::a01:200', ''],
    ],
    ['10.1.2.77/24', ['10.1.2.1'], ['10.1.3.77']],
    ['10.0.0.1/32', ['10.0.0.1'], ['10.0.0.0']],
    ['0.0.0.0/0', ['255.255.255.255'], ['::1']],
    ['2001:DB8::/33', ['2001:db8::', '2001:db8:7fff:0:0:0:0:1'], ['2001:db8:8000::', '10.0.0.1']],
    ['fe80::/10', ['fe80::1%eth0'], ['fec0::1']],
    ['::/0', ['::1'], ['127.0.0.1', '::ffff:127.0.0.1']],
    ['0:0:0:0:0:0:0:1/128', ['::1'], ['::']],
  ] as const) {
    assert.equal(hostFault(network), null)
    for (const address of inside) assert.ok(hostMatches(network, address), `${address} is in ${network}`)
    for (const address of outside)
      assert.ok(!hostMatches(network, address), `${address} is not in ${network}`)
  }
})

test('ACL host: a DENY for a network wins over an ALLOW for all hosts', () => {
  const scene = new SecurityScene()
  scene.add(allow('app', 'READ', '*'), { ...deny('app', 'READ', 'near'), host: '10.0.0.0/8' })
  scene.add({ ...deny('app', 'READ', 'far'), host: '11.0.0.0/8' })
  assert.equal(scene.accessOf('app').isGranted(onTopic('READ', 'near')), false)
  assert.equal(scene.accessOf('app').isGranted(onTopic('READ', 'far')), true)
})

test('ACL host: the API refuses one that no client can match, and the command still applies it', () => {
  const scene = new SecurityScene()
  const check = (host: string): void =>
    assertHostsCanMatch(scene.image, [{ ...deny('a', 'READ', 't'), host }])
  const names = [
    '',
    'localhost',
    'example.com/24',
    '10.0.0.*',
    '10.0.0.256',
    '010.0.0.1',
    ' 10.0.0.1',
    '[::1]',
  ]
  const networks = ['10.0.0.0/33', '10.0.0.0/', '10/8', '::/129', '1::2::3/64', '::ffff:10.0.0.0/104']
  for (const host of [...names, ...networks]) {
    assert.throws(() => check(host), /no client can match/, host)
    assert.equal(
      scene.do({ type: 'ChangeAclsCommand', add: [{ ...deny('a', 'READ', 't'), host }], remove: [] }),
      1,
    )
    assert.equal(hostMatches(host, '10.0.0.1'), false)
  }
  for (const host of ['*', '10.0.0.1', '::ffff:10.0.0.1', 'fe80::1%eth0', '10.0.0.0/8']) check(host)
})

test('ACL host: a network is refused while nodes of 0.3 may run', () => {
  const rule = { ...deny('a', 'READ', 't'), host: '10.0.0.0/8' }
  assert.throws(() => assertHostsCanMatch(new SecurityScene({}, 16).image, [rule]), /dmq features upgrade/)
})

test('warnings: name the roles without rights, and the principals that nobody has', () => {
  const scene = new SecurityScene()
  scene.add(allow('Role:analysts', 'READ', 't'))
  scene.do({ type: 'ChangeUserCommand', action: 'create', name: 'ada', addRoles: ['later'] })
  const table = scene.image.security
  assert.deepEqual(roleWarnings(table, ['operator', 'analysts']), [])
  assert.match(roleWarnings(table, ['operater']).join(), /operater .* gives no permissions/)
  const known = ['User:ada', 'User:*', 'User:ANONYMOUS', 'Role:viewer', 'Role:analysts', 'Role:later']
  assert.deepEqual(principalWarnings(table, known), [])
  assert.equal(principalWarnings(table, ['User:adda', 'Role:analyst', 'user:ada', 'User:adda']).length, 3)
})

test('warnings: a role of sasl.oauthbearer.group.roles without rights is logged once', () => {
  const lines: string[] = []
  const watch = groupRoleWatch('a=admin,b=operater', (_level, _event, text) => lines.push(text))
  const table = new SecurityScene().image.security
  watch(table)
  watch(table)
  assert.equal(lines.length, 1)
  assert.match(lines[0]!, /operater/)
})
