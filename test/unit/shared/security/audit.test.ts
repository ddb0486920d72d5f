import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Operation, onTopic } from 'dmq-wire/security/acl'
import { userAt } from 'dmq-wire/security/caller'
import { AUDIT_TOPIC, detailOf } from '../../../../src/shared/security/audit-event.ts'
import { OPEN, SECURE } from '../../../../src/shared/security/mode.ts'
import { allow, ORIGIN, SecurityScene } from './scene.ts'

function audited(exists = true) {
  const scene = new SecurityScene({ auditLog: { node: 'storage-101', exists: () => exists } })
  scene.set(SECURE)
  const { audit } = scene.security
  const stored = () => {
    const next = audit.queue.next(Number.POSITIVE_INFINITY)
    next.stored()
    return next.events
  }
  return { scene, audit, stored }
}
const user = (name: string) => userAt(ORIGIN, name, 'PLAIN')

test('audit: a connection has one event for its first use of each right, and none for reading the audit log', () => {
  const { scene, stored } = audited()
  scene.add(allow('app', 'ALL', 'orders'), allow('app', 'READ', AUDIT_TOPIC))
  const access = scene.security.accessOfConnection({ ...user('app'), credentialsVersion: 7 })
  for (let i = 0; i < 3; i++)
    for (const need of [
      onTopic('READ', 'orders'),
      onTopic('WRITE', 'orders'),
      onTopic('DESCRIBE', 'orders'),
      onTopic('READ', AUDIT_TOPIC),
    ])
      assert.ok(access.may(need))
  scene.security.audit.flush()
  assert.deepEqual(
    stored().map(({ type, principal, credential, address, resourceName }) => [
      type,
      principal,
      credential,
      address,
      resourceName,
    ]),
    ['read', 'write'].map(type => [type, 'User:app', 'secret 7', '10.0.0.1', 'orders']),
  )
})

test('audit: repeats become one event with their count when the minute ends, also in silence', async () => {
  const { scene, audit, stored } = audited()
  for (let i = 0; i < 500; i++) audit.loggedIn(user('app'))
  assert.deepEqual(
    stored().map(({ count }) => count),
    [undefined],
  )
  await scene.clock.pass(60_000)
  assert.deepEqual(
    stored().map(({ type, count }) => [type, count]),
    [['login', 499]],
  )
})

test('audit: the count of repeats has their times, and not that of its writing', async () => {
  const { scene, audit, stored } = audited()
  const began = Math.floor(scene.clock.epoch())
  for (const _ of [0, 1, 2]) {
    audit.loggedIn(user('app'))
    await scene.clock.pass(1_000)
  }
  await scene.clock.pass(60_000)
  const { since, time } = stored().at(-1)!
  assert.deepEqual([Date.parse(since!) - began, Date.parse(time) - began], [1_000, 2_000])
})

test("audit: a user's flood hides neither another's refusal nor its own deletion, in the events and in the node's log", () => {
  const { scene, audit, stored } = audited()
  for (let i = 0; i < 1_500; i++) {
    scene.accessOf('noisy').may(onTopic('READ', `topic-${i}`))
    audit.changed(user('noisy'), { action: 'DeleteGroups', resourceName: `group-${i}` })
  }
  scene.accessOf('quiet').may(onTopic('READ', 'payroll'))
  audit.flush()
  const events = Object.groupBy(stored(), ({ type, principal }) => `${type} ${principal}`)
  assert.deepEqual(
    Object.values(events).map(some => some!.length),
    [1_001, 1_500, 1],
  )
  assert.equal(events['refused User:noisy']!.at(-1)!.count, 500)
  assert.match(scene.lines.at(-1)!.text, /User:quiet .* is refused READ on topic payroll/)
})

test('audit: a use beyond the budget gets its event later, and changes that fail have a budget', async () => {
  const { scene, audit, stored } = audited()
  scene.add(allow('app', 'READ', '*'))
  const access = scene.security.accessOfConnection(user('app'))
  for (let i = 0; i < 1_000; i++) access.may(onTopic('READ', `cover-${i}`))
  access.may(onTopic('READ', 'payroll'))
  assert.equal(stored().length, 1_000)
  await scene.clock.pass(60_000)
  access.may(onTopic('READ', 'payroll'))
  assert.equal(stored().at(-1)!.resourceName, 'payroll')

  for (let i = 0; i < 1_500; i++) audit.changed(user('app'), { action: `${i}`, error: 'NOT_FOUND' })
  audit.changed(user('app'), { action: 'DeleteGroups' })
  const events = stored()
  assert.deepEqual([events.length, events.at(-1)!.action], [1_001, 'DeleteGroups'])
})

test('audit: failed logins have a budget for each address, and take nothing from those of users', () => {
  const { audit, stored } = audited()
  for (let i = 0; i < 100; i++) audit.loginFailed(ORIGIN, 'PLAIN', `name-${i}`, 'wrong')
  for (let i = 0; i < 2_000; i++)
    audit.loginFailed({ ...ORIGIN, address: `address-${i}` }, 'PLAIN', null, 'wrong')
  audit.loggedIn(user('app'))
  audit.flush()
  const events = stored()
  assert.equal(
    events.filter(({ type, count }) => type === 'loginFailed' && count === undefined).length,
    1_000,
  )
  assert.deepEqual(
    events.slice(-3).map(({ type, address, count }) => [type, address, count]),
    [
      ['login', '10.0.0.1', undefined],
      ['loginFailed', '10.0.0.1', 80],
      ['loginFailed', undefined, 1_020],
    ],
  )
})

test('audit: while nothing can be stored, the user with the most events loses some, and a gap says how many', () => {
  const { audit, stored } = audited()
  audit.changed(user('quiet'), { action: 'DeleteRecords' })
  for (let i = 0; i < 25_000; i++)
    audit.changed(user('noisy'), { action: 'DeleteGroups', resourceName: `${i}` })
  const events = stored()
  const [gap] = stored()
  assert.equal(events[0]!.principal, 'User:quiet')
  assert.ok(events.length <= 20_000)
  assert.deepEqual([gap!.type, events.length + gap!.count!, audit.queue.dropped], ['gap', 25_001, gap!.count])
})

test('audit: an open cluster and one below level 17 make no events', () => {
  const [open, old] = [audited(), audited(false)]
  open.scene.set(OPEN)
  for (const { audit } of [open, old]) audit.loggedIn(user('app'))
  old.audit.changed(user('app'), { action: 'DeleteGroups' })
  assert.deepEqual([open.stored(), old.stored()], [[], []])
  assert.equal(old.scene.lines.at(-1)!.kind, 'change')
})

test('audit log: reading needs a rule that names it, and only administrators may do more, in every mode', () => {
  const { scene } = audited()
  scene.add(allow('all', 'ALL', '*'), allow('prefix', 'ALL', '__*'), allow('named', 'ALL', AUDIT_TOPIC))
  for (const role of ['admin', 'operator'])
    scene.do({ type: 'ChangeUserCommand', name: role, action: 'create', addRoles: [role] })
  const who = (operation: Operation) =>
    ['all', 'prefix', 'named', 'operator', 'admin'].filter(name =>
      scene.accessOf(name).may(onTopic(operation, AUDIT_TOPIC)),
    )
  for (const mode of [SECURE, OPEN]) {
    scene.set(mode)
    assert.deepEqual(
      [who('READ'), who('ALTER_CONFIGS'), who('DELETE')],
      [['named', 'admin'], ['admin'], ['admin']],
    )
  }
})

test('audit: the detail of a request has no secret, and a bounded length', () => {
  const request = {
    name: 'ada',
    password: 'p',
    users: [{ credentials: { scrypt: { verifier: 'v' } }, previous: {} }],
  }
  assert.equal(
    detailOf(request),
    '{"name":"ada","password":"(hidden)","users":[{"credentials":"(hidden)","previous":"(hidden)"}]}',
  )
  assert.equal(
    detailOf({ config: { 'sasl.jaas.config': 's' }, configs: [{ name: 'ssl.key.password', value: 's' }] }),
    '{"config":{"sasl.jaas.config":"(hidden)"},"configs":[{"name":"ssl.key.password","value":"(hidden)"}]}',
  )
  assert.equal(detailOf('x'.repeat(5_000)).length, 1_001)
})

test('audit: a request gets 10,000 events for its further resources, in several turns, and one that counts the rest', async () => {
  const { scene, audit, stored } = audited()
  const resources = Array.from({ length: 10_003 }, (_, i) => ({
    resourceType: 'TOPIC',
    resourceName: `t${i}`,
  }))
  let isDone = false
  void audit.changedToo(user('ada'), { action: 'POST /reassignments' }, resources).then(() => {
    isDone = true
  })
  assert.equal(audit.queue.size, 200)
  while (!isDone) await scene.clock.pass(1)
  assert.deepEqual(
    stored()
      .slice(9_999)
      .map(({ resourceName, detail }) => resourceName ?? detail),
    ['t9999', 'it has changed 3 more resources, which have no events'],
  )
})
