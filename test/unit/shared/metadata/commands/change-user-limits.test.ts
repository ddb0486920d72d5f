import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newUser } from '../../../../../src/shared/metadata/commands/change-user.ts'
import { SecurityScene } from '../../security/scene.ts'

const type = 'ChangeUserCommand'

test('a cluster takes 100,000 users, and refuses the next', () => {
  const scene = new SecurityScene()
  // A command for each would take seconds.
  const users = scene.image.security.users as Map<string, unknown>
  for (let i = 1; i < 100_000; i++) users.set(`u${i}`, newUser(`u${i}`, { version: 1, time: 1, level: 1 }))
  assert.equal(scene.do({ type, name: 'last', action: 'create' }), 1)
  for (const action of ['create', 'upsert'] as const)
    assert.equal(scene.do({ type, name: 'further', action, addRoles: ['r'] }), 'INVALID_REQUEST')
  assert.equal(scene.image.security.users.size, 100_000)
  assert.equal(scene.do({ type, name: 'last', action: 'change', addRoles: ['r'] }), 1)
})

test('a user takes 100 roles, and a further one only in the place of another', () => {
  const scene = new SecurityScene()
  const addRoles = Array.from({ length: 100 }, (_, i) => `r${i}`)
  assert.equal(scene.do({ type, name: 'a', action: 'create', addRoles }), 1)
  const further = { type, name: 'a', action: 'change', addRoles: ['further'] } as const
  assert.equal(scene.do(further), 'INVALID_REQUEST')
  assert.equal(scene.do({ ...further, removeRoles: ['r0'] }), 1)
  assert.equal(scene.image.security.users.get('a')!.roles.length, 100)
})
