import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeCommand, encodeCommand, forOutsiders } from '../../../../src/shared/metadata/command.ts'
import { Image } from '../../../../src/shared/metadata/image.ts'
import { apply } from '../../../../src/shared/metadata/metadata.ts'
import { SnapshotReader, writeImage } from '../../../../src/shared/metadata/snapshot.ts'
import { readImage, renderImage } from '../../../../src/shared/protocol/rest/metadata-json.ts'
import { allow, SecurityScene } from '../security/scene.ts'

const VERIFIER = 'the.very.verifier'
const credentials = { 'SCRAM-SHA-256': { iterations: 4_096, verifier: VERIFIER } }
const type = 'ChangeUserCommand'

test('the last administrator of a guarded cluster can neither go nor lose the role or the password', () => {
  const scene = new SecurityScene()
  scene.do({ type, name: 'ada', action: 'create', addRoles: ['admin'], credentials })
  scene.set({ login: 'required' })
  const tries = (): unknown[] => [
    scene.do({ type, name: 'ada', action: 'upsert', credentials: { 'SCRAM-SHA-256': null } }),
    scene.do({ type, name: 'ada', action: 'change', removeRoles: ['admin'] }),
    scene.do({ type, name: 'ada', action: 'delete' }),
  ]
  assert.deepEqual(tries(), ['LAST_ADMIN', 'LAST_ADMIN', 'LAST_ADMIN'])
  scene.do({ type, name: 'bob', action: 'create', addRoles: ['admin'] })
  assert.deepEqual(tries(), [1, 1, 1])
})

test("a deleted user takes its ACLs along; one whose last credential Kafka's API removes leaves them", () => {
  const scene = new SecurityScene()
  const empty = scene.image.stateHash
  for (const name of ['a', 'b'])
    scene.do({ type, name, action: 'create', credentials, addAcls: [allow(name, 'READ', 't')] })
  scene.do({ type, name: 'a', action: 'delete' })
  scene.do({ type, name: 'b', action: 'upsert', credentials: { 'SCRAM-SHA-256': null } })
  const revocation = { type: 'deletedUser', id: 'a' } as const
  assert.deepEqual(scene.image.security.rows(), [
    { kind: 'aclAdded', acl: allow('b', 'READ', 't') },
    { kind: 'revocationSet', revocation },
  ])
  scene.do({ type: 'ChangeRevocationsCommand', add: [], remove: [revocation] })
  scene.do({ type: 'ChangeAclsCommand', add: [], remove: [{ principal: 'User:b' }] })
  assert.equal(scene.image.stateHash, empty)
})

test('illegal names and rules are refused, and change nothing', () => {
  const scene = new SecurityScene()
  for (const name of ['ANONYMOUS', '*', '', 'a\nb', 'x'.repeat(257)])
    assert.equal(scene.do({ type, name, action: 'create' }), 'INVALID_REQUEST')
  assert.equal(
    scene.do({ type, name: 'a', action: 'create', addAcls: [allow('a', 'READ', '')] }),
    'INVALID_REQUEST',
  )
  assert.equal(scene.do({ type, name: 'a', action: 'change', addRoles: ['admin'] }), 'UNKNOWN_USER')
  assert.deepEqual(scene.image.security.rows(), [])
})

test('a user keeps a hundred tokens, and a login with a password that has just gone gets none', () => {
  const scene = new SecurityScene()
  scene.do({ type, name: 'a', action: 'create', credentials })
  const credentialsVersion = scene.image.version
  const logIn = (id: string, expiresAt: number) =>
    scene.do({
      type: 'ChangeTokensCommand',
      name: 'a',
      add: { id, expiresAt, verifier: '', credentialsVersion },
    })
  logIn('for a year', 2 ** 40)
  for (let i = 0; i < 200; i++) logIn(`${i}`, 5_000 + i)
  const { tokens } = scene.image.security.users.get('a')!
  assert.deepEqual([tokens.length, tokens.some(({ id }) => id === 'for a year')], [100, true])
  scene.do({ type, name: 'a', action: 'change', credentials })
  assert.deepEqual(
    [logIn('late', 9_000), scene.image.security.users.get('a')!.tokens],
    ['UNAUTHENTICATED', []],
  )
})

test('outsiders get no verifier in commands, snapshots or JSON, and come to the same state hash', () => {
  const [scene, outsider] = [new SecurityScene(), new SecurityScene()]
  const command = { type, time: 1_000, name: 'a', action: 'create', credentials } as const
  scene.do(command)
  const shown = forOutsiders(type, encodeCommand(command))
  apply(outsider.image, decodeCommand(type, shown)!, scene.image.version)

  const [reader, rendered] = [new SnapshotReader(), new Image()]
  const pieces = [...writeImage(scene.image, { forOutsiders: true })]
  for (const piece of pieces) reader.take(piece)
  readImage(rendered, renderImage(scene.image))
  for (const image of [outsider.image, reader.finish().image, rendered])
    assert.equal(image.stateHash, scene.image.stateHash)
  for (const text of [shown, Buffer.concat(pieces).toString(), JSON.stringify(renderImage(scene.image))])
    assert.ok(!text.includes(VERIFIER))
  assert.ok(Buffer.concat([...writeImage(scene.image)]).includes(VERIFIER))
})

test('a cluster takes 100,000 ACLs, and refuses the next', () => {
  const scene = new SecurityScene()
  scene.add(...Array.from({ length: 50_000 }, (_, i) => allow(`u${i}`, 'READ', 't')))
  scene.add(...Array.from({ length: 50_000 }, (_, i) => allow('u', 'READ', `t${i}*`)))
  assert.deepEqual(
    [
      scene.do({ type: 'ChangeAclsCommand', add: [allow('x', 'READ', 't')], remove: [] }),
      scene.image.security.acls.size,
    ],
    ['INVALID_REQUEST', 100_000],
  )
})
