import assert from 'node:assert/strict'
import { test } from 'node:test'
import { UnauthenticatedMemory } from '../../../../src/shared/io/request-memory.ts'

test('strangers of all addresses share 8 MiB, beyond which only requests of up to 2 KiB do not wait', () => {
  const memory = new UnauthenticatedMemory()
  const granted: number[] = []
  const ask = (bytes: number, address: string) => {
    const claim = memory.claim(bytes, address)
    return { claim, hasMemory: claim.grow(bytes, () => granted.push(bytes)) }
  }
  const crowd = Array.from({ length: 128 }, (_, i) => ask(65_536, `10.0.0.${i}`))
  assert.ok(crowd.every(({ hasMemory }) => hasMemory))
  assert.deepEqual([ask(2_049, '10.0.1.1').hasMemory, ask(2_048, '10.0.1.2').hasMemory], [false, true])
  crowd[0]!.claim.giveBack()
  assert.deepEqual(granted, [2_049])
})
