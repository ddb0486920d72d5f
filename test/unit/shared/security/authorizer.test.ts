import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Acl, Operation, ResourceType } from 'dmq-wire/security/acl'
import { aclKey, CLUSTER_NAME, OPERATIONS, onCluster, onGroup, onTopic } from 'dmq-wire/security/acl'
import { aclCommand, suggestedAcls } from '../../../../src/shared/security/acl-commands.ts'
import { administersBy, authorize } from '../../../../src/shared/security/authorizer.ts'
import fc from '../../../harness/fast-check.ts'
import { allow, deny, ORIGIN, SecurityScene } from './scene.ts'

function enforced(...acls: Acl[]): SecurityScene {
  const scene = new SecurityScene()
  scene.set({ rights: 'enforced' })
  scene.add(...acls)
  return scene
}

const reads = (scene: SecurityScene, user: string, topic: string): boolean =>
  scene.accessOf(user).may(onTopic('READ', topic))

test('the authorizer decides as a loop over all rules does, while rules come and go', async () => {
  const name = fc.string({ unit: fc.constantFrom('a', 'b'), minLength: 1, maxLength: 3 })
  const operation = fc.constantFrom<Operation>(
    'ALL',
    'READ',
    'WRITE',
    'DESCRIBE',
    'ALTER_CONFIGS',
    'DESCRIBE_CONFIGS',
  )
  const resourceType = fc.constantFrom<ResourceType>('TOPIC', 'GROUP')
  const rule = fc.record({
    principal: fc.constantFrom('User:x', 'User:y', 'User:*', 'Role:x', 'Role:team'),
    host: fc.constantFrom('*', '*', ORIGIN.address, '10.0.0.2'),
    permission: fc.constantFrom('ALLOW', 'ALLOW', 'ALLOW', 'DENY'),
    operation,
    resourceType,
    patternType: fc.constantFrom('LITERAL', 'PREFIXED'),
    resourceName: fc.oneof(name, name, fc.constant('*')),
  }) as fc.Arbitrary<Acl>
  const need = fc.record({
    operation: operation.filter(one => one !== 'ALL'),
    resourceType,
    resourceName: name,
  })
  const verdicts = new Set<boolean>()

  const property = fc.property(
    fc.array(rule, { maxLength: 40 }),
    fc.array(fc.nat()),
    fc.array(need, { minLength: 10 }),
    (rules, gone, needs) => {
      const scene = enforced(...rules)
      scene.do({ type: 'ChangeUserCommand', name: 'x', action: 'create', addRoles: ['team'] })
      const remove = gone.flatMap(i => rules[i % (2 * rules.length + 1)] ?? [])
      scene.do({ type: 'ChangeAclsCommand', add: [], remove })
      const left = rules.filter(one => !remove.some(other => aclKey(one) === aclKey(other)))

      for (const { operation, resourceType, resourceName } of needs) {
        const met = left.filter(
          acl =>
            ['User:x', 'User:*', 'Role:team'].includes(acl.principal) &&
            acl.host !== '10.0.0.2' &&
            acl.resourceType === resourceType &&
            (acl.patternType === 'PREFIXED'
              ? resourceName.startsWith(acl.resourceName)
              : ['*', resourceName].includes(acl.resourceName)),
        )
        const giving =
          { DESCRIBE: ['READ', 'WRITE'], DESCRIBE_CONFIGS: ['ALTER_CONFIGS'] }[operation as string] ?? []
        const expected =
          !met.some(acl => acl.permission === 'DENY' && ['ALL', operation].includes(acl.operation)) &&
          met.some(acl => acl.permission === 'ALLOW' && ['ALL', operation, ...giving].includes(acl.operation))
        assert.equal(scene.accessOf('x').sees({ operation, resourceType, resourceName }), expected)
        verdicts.add(expected)
      }
    },
  )
  await fc.assert(property, { seed: 1, numRuns: 300 })
  assert.equal(verdicts.size, 2)
})

test('a short prefix counts beside longer ones that do not fit', () => {
  const scene = enforced(
    allow('x', 'READ', '*'),
    allow('x', 'READ', 'foobar*'),
    allow('x', 'READ', 'fooa*'),
    deny('x', 'READ', 'f*'),
  )
  assert.deepEqual([reads(scene, 'x', 'foobar'), reads(scene, 'x', 'g')], [false, true])
})

test('an allowing and a denying rule that are added together take effect together', () => {
  const scene = enforced()
  const before = scene.image.version
  scene.add(allow('x', 'READ', 'a*'), deny('x', 'READ', 'ab'))
  assert.deepEqual(
    [scene.image.version, reads(scene, 'x', 'ab'), reads(scene, 'x', 'ac')],
    [before + 1, false, true],
  )
})

test('when one of three rules for a topic is removed, the other two hold', () => {
  const scene = enforced(allow('*', 'READ', 'a'), deny('x', 'READ', 'a'), deny('y', 'READ', 'a'))
  scene.do({ type: 'ChangeAclsCommand', add: [], remove: [deny('y', 'READ', 'a')] })
  assert.deepEqual(
    ['x', 'y', 'z'].map(user => reads(scene, user, 'a')),
    [false, true, true],
  )
})

test('a user and a role of the same name are two principals, and a broad denial wins over a role', () => {
  const scene = enforced(allow('Role:x', 'READ', 'a*'), deny('*', 'READ', 'ab*'))
  scene.do({ type: 'ChangeUserCommand', name: 'member', action: 'create', addRoles: ['x'] })
  assert.deepEqual(
    [reads(scene, 'x', 'a'), reads(scene, 'member', 'a'), reads(scene, 'member', 'abc')],
    [false, true, false],
  )
})

test('the built-in roles have what their descriptions say, and only admin is above denials', () => {
  const scene = enforced(deny('*', 'ALL', 'secret'))
  const needs = [
    onTopic('READ', 'a'),
    onTopic('WRITE', 'a'),
    onTopic('DELETE', 'a'),
    onTopic('DESCRIBE', 'a'),
    onCluster('ALTER'),
    onCluster('ADMINISTER'),
    onTopic('DESCRIBE', 'secret'),
  ]
  const granted = ['admin', 'operator', 'viewer'].map(role => {
    scene.do({ type: 'ChangeUserCommand', name: role, action: 'create', addRoles: [role] })
    return needs.map(need => Number(scene.accessOf(role).sees(need))).join('')
  })
  assert.deepEqual(granted, ['1111111', '0011100', '0001000'])
})

test('a rule for an address holds in every spelling of it', () => {
  const { security } = enforced(
    { ...allow('x', 'READ', 'a'), host: '0:0:0:0:0:0:0:1' },
    { ...allow('x', 'READ', 'a'), host: '10.0.0.1' },
  ).image
  const from = (address: string) =>
    authorize(security, { principal: 'User:x', address }, onTopic('READ', 'a')).isAllowed
  assert.deepEqual(['::1', '::ffff:10.0.0.1', '10.0.0.10', '::2'].map(from), [true, true, false, false])
})

test('who may write some topic gets a producer id, unless a denial takes all of them', () => {
  const writes = (...acls: Acl[]) => enforced(...acls).accessOf('x').writesSomeTopic
  assert.deepEqual(
    [
      writes(),
      writes(allow('x', 'READ', 'a')),
      writes(allow('x', 'WRITE', 'a*'), deny('x', 'WRITE', 'a')),
      writes(allow('x', 'ALL', 'ab*'), deny('x', 'WRITE', 'a*')),
    ],
    [false, false, true, false],
  )
})

test('authorized operations have a bit for each right', () => {
  assert.equal(
    enforced(allow('x', 'READ', 'a'))
      .accessOf('x')
      .operationsOn('TOPIC', 'a'),
    (1 << OPERATIONS.READ) | (1 << OPERATIONS.DESCRIBE),
  )
})

test('while rights are logged nothing is refused, equal refusals get one line, and the suggested rules allow just what was seen', () => {
  const scene = new SecurityScene()
  scene.set({ rights: 'logged' })
  scene.add(deny('x', 'READ', 'secret'))
  const needs = [
    onTopic('DESCRIBE', 'a'),
    onTopic('WRITE', 'a'),
    onTopic('WRITE', 'a'),
    onCluster('IDEMPOTENT_WRITE'),
    onGroup('READ', "it's*"),
    onGroup('READ', '*'),
    onTopic('READ', 'secret'),
  ]
  assert.ok(needs.every(need => scene.accessOf('x').may(need)))
  assert.deepEqual([scene.lines.length, scene.security.audit.countOf('wouldRefuse')], [6, 7])
  assert.deepEqual(
    suggestedAcls(scene.image.security, scene.security.audit.refusals).map(acl => aclCommand('add', acl)),
    [
      'dmq acl add User:x --topic a --operation write',
      "dmq acl add User:x --group 'it'\\''s*' --literal --operation read",
    ],
  )
})

test('once there is an administrator, nobody else changes users or rules, whatever the mode', () => {
  const scene = new SecurityScene()
  const administers = (user: string) => scene.accessOf(user).may(onCluster('ADMINISTER'))
  assert.equal(administers('x'), true)
  scene.do({ type: 'ChangeUserCommand', name: 'ada', action: 'create', addRoles: ['admin'] })
  assert.deepEqual([administers('x'), administers('ada'), reads(scene, 'x', 'a')], [false, true, true])
})

test('the audit log stays bounded when a stranger chooses ever new names', () => {
  const scene = enforced()
  for (let i = 0; i < 12_000; i++) reads(scene, 'x', `topic-${i}`)
  assert.deepEqual([scene.lines.length, scene.security.audit.refusals.length], [1_000, 10_000])
})

test('what makes a user an administrator is named, also if it is a rule for all users', () => {
  const rule: Acl = { ...allow('*', 'ALL', CLUSTER_NAME), resourceType: 'CLUSTER' }
  assert.deepEqual(administersBy(enforced(rule).image.security, 'nobody'), rule)
  assert.equal(administersBy(enforced({ ...rule, operation: 'DESCRIBE' }).image.security, 'nobody'), null)
})
