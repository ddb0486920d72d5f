import assert from 'node:assert/strict'
import { test } from 'node:test'
import { everyAddressFor } from '../../../../src/shared/io/ip-address.ts'

test('a machine that is known only by IPv6 listens at all addresses of that kind', async () => {
  assert.deepEqual([await everyAddressFor('fd00::10'), await everyAddressFor('10.0.0.1')], ['::', '0.0.0.0'])
})
