import assert from 'node:assert/strict'
import { test } from 'node:test'
import { onTopic } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import { Image } from '../../../../src/shared/metadata/image.ts'
import { parseGroupRoles } from '../../../../src/shared/security/group-roles.ts'
import { identityIn } from '../../../../src/shared/security/issuer-claims.ts'
import { LoginBrake } from '../../../../src/shared/security/login-brake.ts'
import { SECURE } from '../../../../src/shared/security/mode.ts'
import { credentialsOf } from '../../../../src/shared/security/passwords.ts'
import { LoginBusy, scramCredential } from '../../../../src/shared/security/scram.ts'
import { scramClient } from '../../../harness/kafka/sasl-client.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'
import { allow, deny, ORIGIN, SecurityScene } from './scene.ts'

const KEY = 'ab'.repeat(32)
const MADE = { forScram: true, isChosen: false }
const OLD = await credentialsOf('old', MADE)
const certificate = (name: string, isOwn: boolean) => ({
  subject: `CN=${name}`,
  altNames: '',
  keyId: KEY,
  isOwn,
})
const vouched = (name: string, roles: string[] = []) => ({ name, roles, expiresAt: 2 ** 50 })

function sceneWith(parts = {}, level?: number) {
  const scene = new SecurityScene(parts, level)
  const change = (name: string, action: any, more = {}) =>
    scene.do({ type: 'ChangeUserCommand', name, action, ...more })
  const revoke = (type: any, id: string, isUndone = false) =>
    scene.do({
      type: 'ChangeRevocationsCommand',
      add: isUndone ? [] : [{ type, id }],
      remove: isUndone ? [{ type, id }] : [],
    })
  const ended: string[] = []
  const serve = (name: string, caller: Caller | null) =>
    scene.security.serving(caller!, () => ended.push(name))
  const { authenticator } = scene.security
  async function scram(username: string, password: string): Promise<Caller> {
    const client = scramClient({ mechanism: 'SCRAM-SHA-512', username, password })
    const step = authenticator.beginScram(ORIGIN, 'SCRAM-SHA-512', client.first)
    const { answer, caller } = await step.finish(client.final(step.serverFirst))
    assert.equal(answer, client.expected)
    return caller
  }
  change('admin', 'create', { credentials: OLD, addRoles: ['admin'] })
  return { scene, authenticator, change, revoke, serve, ended, scram }
}

test('certificates: one of another CA logs in only where the operator has asked for that; one of dmq cert always', () => {
  const { authenticator } = sceneWith()
  assert.throws(
    () => authenticator.byCertificate(ORIGIN, certificate('app', false)),
    /only at nodes that set ssl.client.auth/,
  )
  assert.equal(authenticator.byCertificate(ORIGIN, certificate('admin', true))?.principal, 'User:admin')
  const asked = sceneWith({ takesForeignCertificates: true })
  assert.equal(asked.authenticator.byCertificate(ORIGIN, certificate('app', false))?.principal, 'User:app')
})

test('names: another CA or an issuer stands for a user with a secret only while that user allows it', async () => {
  const { scene, authenticator, change, serve, ended } = sceneWith({ takesForeignCertificates: true })
  const byCertificate = () => authenticator.byCertificate(ORIGIN, certificate('admin', false))
  const byIssuer = () => authenticator.byIssuer(ORIGIN, 'OAUTHBEARER', vouched('admin'))
  assert.throws(byCertificate, /dmq user allow admin certificate/)
  assert.throws(byIssuer, /dmq user allow admin issuer/)

  change('admin', 'change', { allows: ['issuer'] })
  assert.throws(byCertificate, /has a password of its own/)
  serve('by the issuer', byIssuer())
  serve('before the user was there', authenticator.byIssuer(ORIGIN, 'OAUTHBEARER', vouched('later')))
  change('admin', 'change', { allows: [] })
  change('later', 'create', { credentials: OLD, addRoles: ['admin'] })
  await scene.clock.pass(999)
  assert.deepEqual(ended, ['by the issuer', 'before the user was there'])
})

test('deleting a user: its certificate and its tokens stay shut out, until a user has the name again', () => {
  const { scene, authenticator, change } = sceneWith()
  change('contractor', 'create', {
    addAcls: [deny('contractor', 'READ', 'payroll'), allow('*', 'READ', '*')],
  })
  change('contractor', 'delete')
  assert.throws(
    () => authenticator.byCertificate(ORIGIN, certificate('contractor', true)),
    /has been deleted/,
  )
  assert.throws(() => authenticator.byIssuer(ORIGIN, 'sso', vouched('contractor')), /has been deleted/)
  const token = { id: 't', expiresAt: 2 ** 50, verifier: '' }
  assert.equal(
    scene.do({ type: 'ChangeTokensCommand', name: 'contractor', add: token, issuerRoles: [] }),
    'UNAUTHENTICATED',
  )
  change('contractor', 'create')
  assert.equal(
    authenticator.byCertificate(ORIGIN, certificate('contractor', true))?.principal,
    'User:contractor',
  )
})

test('level 16: a deletion leaves no row, and revocations, rotations and single sign-on are refused', () => {
  const { scene, change, revoke } = sceneWith({}, 16)
  const before = scene.image.stateHash
  change('app', 'create')
  change('app', 'delete')
  assert.equal(scene.image.stateHash, before)
  for (const refused of [
    revoke('disabledUser', 'app'),
    change('admin', 'change', { rotation: 'end' }),
    change('admin', 'change', { allows: [] }),
    scene.do({ type: 'ChangeTokensCommand', name: 'ada', issuerRoles: [] }),
  ])
    assert.equal(refused, 'FEATURE_UPDATE_FAILED')
})

test('revoking: a disabled user and a revoked key lose their connections and every way in, and get them back', async () => {
  const { scene, authenticator, change, revoke, serve, ended, scram } = sceneWith()
  change('app', 'create', { credentials: OLD })
  const empty = scene.image.stateHash
  serve('app', await scram('app', 'old'))
  serve('certificate', authenticator.byCertificate(ORIGIN, certificate('laptop', true)))
  serve('admin', await scram('admin', 'old'))
  revoke('disabledUser', 'app')
  revoke('certificate', KEY)
  await scene.clock.pass(999)
  assert.deepEqual(ended, ['app', 'certificate'])
  await assert.rejects(scram('app', 'old'), /the user app is disabled/)
  await assert.rejects(authenticator.byPassword(ORIGIN, 'PLAIN', 'app', 'old'), /the user app is disabled/)
  assert.throws(() => authenticator.byCertificate(ORIGIN, certificate('laptop', true)), /is revoked/)

  const loaded = new Image()
  loaded.putSecurity(scene.image.security.rows())
  assert.deepEqual(loaded.security.revocations, scene.image.security.revocations)
  revoke('disabledUser', 'app', true)
  revoke('certificate', KEY, true)
  assert.equal((await scram('app', 'old')).principal, 'User:app')
  assert.equal(scene.image.stateHash, empty)
})

test('revoking: the last administrator that is enabled is neither disabled nor deleted', () => {
  const { scene, change, revoke } = sceneWith()
  scene.set(SECURE)
  change('second', 'create', { addRoles: ['admin'] })
  assert.equal(revoke('disabledUser', 'second'), 1)
  for (const refused of [revoke('disabledUser', 'admin'), change('admin', 'delete')])
    assert.equal(refused, 'LAST_ADMIN')
})

test('rotation: both secrets log in, and its end cuts off the connections of the old one alone', async () => {
  const { scene, authenticator, change, serve, ended, scram } = sceneWith()
  serve('old, from before', await scram('admin', 'old'))
  const credentials = await credentialsOf('new', { ...MADE, beside: OLD })
  change('admin', 'change', { credentials, rotation: 'begin' })
  assert.equal(change('admin', 'change', { credentials, rotation: 'begin' }), 'INVALID_REQUEST')
  for (const secret of ['old', 'new']) {
    serve(`${secret} by SCRAM`, await scram('admin', secret))
    serve(`${secret} by PLAIN`, await authenticator.byPassword(ORIGIN, 'PLAIN', 'admin', secret))
  }
  await scene.clock.pass(999)
  assert.deepEqual(ended, [])

  change('admin', 'change', { rotation: 'end' })
  await scene.clock.pass(999)
  assert.deepEqual(ended, ['old, from before', 'old by SCRAM', 'old by PLAIN'])
  await assert.rejects(scram('admin', 'old'), /the password is wrong/)
})

test('a refused login has its true cause', async () => {
  const { change, scram } = sceneWith()
  change('ada', 'create', { credentials: await credentialsOf('chosen', { forScram: false, isChosen: true }) })
  change('laptop', 'create')
  await assert.rejects(
    scram('ada', 'chosen'),
    /no credential for SCRAM-SHA-512. Use PLAIN, or set its password with --scram/,
  )
  await assert.rejects(scram('admin', 'other'), /the password is wrong/)
  await assert.rejects(scram('laptop', 'any'), /has no password/)
  await assert.rejects(scram('nobody', 'any'), /there is no such user/)
})

test('guessing: verdicts come ever later, a right one too, and then "busy"; other names and addresses are not held up', async () => {
  const clock = new FakeClock()
  const brake = new LoginBrake(clock)
  const began = clock.monotonic()
  const timeOf = (turn: Promise<void>) =>
    turn.then(
      () => clock.monotonic() - began,
      error => error.constructor,
    )
  const guesses = Array.from({ length: 12 }, (_, i) => timeOf(brake.turn('here', 'ada', `guess ${i}`)))
  const right = timeOf(brake.turn('here', 'ada', null))
  const more = Array.from({ length: 3 }, (_, i) => timeOf(brake.turn('here', 'ada', `more ${i}`)))
  const others = [
    brake.turn('there', 'ada', null),
    brake.turn('here', 'bob', null),
    brake.turn('here', 'ada', null),
  ].map(timeOf)
  assert.deepEqual(await Promise.all(others), [0, 0, LoginBusy])
  for (let i = 0; i < 100; i++) await clock.pass(100)
  assert.deepEqual(await Promise.all(guesses), [0, 0, 0, 0, 0, 0, 100, 300, 700, 1_500, 3_100, 5_100])
  assert.deepEqual(await Promise.all([right, ...more]), [7_100, 7_100, 9_100, LoginBusy])
})

test('guessing: clients that repeat an outdated password slow nobody down', async () => {
  const brake = new LoginBrake(new FakeClock())
  for (let i = 0; i < 100; i++) await brake.turn('here', 'ada', 'outdated')
  await assert.doesNotReject(brake.turn('here', 'ada', null))
})

test('guessing: a full queue says "busy" for known and unknown names alike, and a secret that DMQ made still gets in', async () => {
  const { authenticator } = sceneWith()
  const attempt = (name: string, password: string) =>
    authenticator.byPassword(ORIGIN, 'PLAIN', name, password).then(
      ({ principal }) => principal,
      error => error.constructor.name,
    )
  const flood = Array.from({ length: 8 }, (_, i) => attempt(`stranger-${i}`, 'guess'))
  assert.deepEqual(await Promise.all([attempt('nobody', 'guess'), attempt('admin', 'old')]), [
    'LoginBusy',
    'User:admin',
  ])
  assert.deepEqual(new Set(await Promise.all(flood)), new Set(['LoginRefused']))
})

test('guessing: a password that an earlier release took from Kafka waits like any chosen one; huge names are not remembered', async () => {
  const { scene, authenticator, change, scram } = sceneWith()
  const credential = await scramCredential('SCRAM-SHA-256', 'chosen', Buffer.from('a salt as Java makes it'))
  change('legacy', 'create', { credentials: { 'SCRAM-SHA-256': credential } })
  const guesses = []
  for (let i = 0; i < 20; i++) guesses.push(scram('legacy', `guess ${i}`).catch(error => error.constructor))
  await Promise.race(guesses.slice(-1))
  await assert.rejects(scram('legacy', 'chosen'), LoginBusy)
  await scene.clock.pass(20_000)

  await assert.rejects(authenticator.byPassword(ORIGIN, 'PLAIN', 'x'.repeat(257), 'p'), /more than 256/)
  await assert.rejects(scram('x'.repeat(257), 'p'), /more than 256/)
})

test("claims: only mapped groups give roles, and these count beside the user's own", () => {
  const rules = {
    userClaim: 'email',
    groupsClaim: 'realm.groups',
    groupRoles: parseGroupRoles('cn=ops=operator, cn=ops=readers,x=admin'),
  }
  const identity = identityIn({ email: 'ada@example.org', realm: { groups: ['cn=ops', 'admin', 7] } }, rules)
  assert.deepEqual(identity, { name: 'ada@example.org', roles: ['operator', 'readers'] })
  assert.throws(() => identityIn({ email: 'a', email_verified: false }, rules), /not verified/)
  assert.throws(() => identityIn({ sub: 'a' }, rules), /no claim email/)
  assert.throws(() => parseGroupRoles('platform'), /expected GROUP=ROLE/)

  const { scene, authenticator } = sceneWith()
  scene.set(SECURE)
  scene.add(allow('Role:readers', 'READ', 'orders'))
  const access = scene.security.accessOf(
    authenticator.byIssuer(ORIGIN, 'sso', vouched(identity.name, identity.roles)),
  )
  assert.deepEqual(
    ['orders', 'payroll'].map(topic => access.may(onTopic('READ', topic))),
    [true, false],
  )
})
