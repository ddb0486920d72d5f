import assert from 'node:assert/strict'
import { test } from 'node:test'
import { validatorFor } from '../../../../../src/shared/http/validation.ts'
import { addAcls, receiveJobs, removeAcls } from '../../../../../src/shared/protocol/rest/routes.ts'
import { allow } from '../../security/scene.ts'

function faultOf(schema: object, body: object): string | null {
  const verdict = validatorFor(schema, 'body')(body)
  return verdict === true ? null : verdict.error.message
}

test('one request adds 10,000 ACLs, or has as many filters, and no more', () => {
  const rules = (length: number) => Array(length).fill(allow('a', 'READ', 't'))
  for (const [{ schema }, field] of [
    [addAcls, 'acls'],
    [removeAcls, 'filters'],
  ] as const) {
    assert.equal(faultOf(schema.body, { [field]: rules(10_000) }), null)
    assert.match(`${faultOf(schema.body, { [field]: rules(10_001) })}`, /more than 10000 items/)
  }
})

test('a receive that asks for more than 1,000 jobs, or a wait of more than 60 s, is refused', () => {
  const { body } = receiveJobs.schema
  assert.equal(faultOf(body, { max: 1_000, waitMs: 60_000 }), null)
  assert.equal(faultOf(body, { max: 1_001 }), 'body max: must be <= 1000')
  assert.equal(faultOf(body, { waitMs: 60_001 }), 'body waitMs: must be <= 60000')
})
