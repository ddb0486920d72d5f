import assert from 'node:assert/strict'
import { test } from 'node:test'
import { aclKey } from 'dmq-wire/security/acl'
import { canonical } from '../../../../src/shared/metadata/canonical.ts'
import { Image } from '../../../../src/shared/metadata/image.ts'
import { hexOf, RowHasher } from '../../../../src/shared/metadata/state-hash.ts'
import { AclTable } from '../../../../src/shared/security/acl-table.ts'
import { allowing } from '../../../../src/shared/security/application-acls.ts'

test('ACLs: a filter for one principal is tried only on the rules of that principal', () => {
  const table = new AclTable()
  for (let i = 0; i < 1_000; i++) table.add(allowing(`User:${i}`, 'READ', 'TOPIC', 't'))
  let looks = 0
  const filters = Array.from({ length: 100 }, (_, i) => ({
    principal: `User:${i}`,
    get resourceName() {
      looks += 1
      return 't'
    },
  }))
  assert.equal(table.matchingAny([...filters, allowing('User:0', 'READ', 'TOPIC', 't')]).length, 100)
  assert.ok(looks <= 2 * filters.length, `${looks} looks`)
})

test('ACLs: rules whose texts run together alike have different keys', () => {
  const rule = allowing('User:a', 'READ', 'TOPIC', 't')
  assert.notEqual(aclKey({ ...rule, principal: 'User:a b', host: 'c' }), aclKey({ ...rule, host: 'b c' }))
})

test('ACLs: a rule is hashed by its canonical text, as in earlier releases', () => {
  const row = { kind: 'aclAdded', acl: allowing('User:"ä"', 'READ', 'TOPIC', 't*') } as const
  const image = new Image()
  image.putSecurity([row])
  assert.equal(image.stateHash, hexOf(new RowHasher().text(canonical(row)).finish()))
})
