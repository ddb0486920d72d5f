import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryPool } from '../../../../src/shared/base/memory-pool.ts'

function spoiling(idleBytesMax = 1_000_000): MemoryPool {
  return Object.assign(new MemoryPool(), { limits: { pieceBytesMin: 1_000, idleBytesMax, spoils: true } })
}

test('memory is used again when its last user has released it, and not before', () => {
  const memory = spoiling()
  const first = memory.take(5_000).fill(1)
  const part = memory.kept(first.subarray(1_000))
  memory.release(first)
  assert.deepEqual([part[0], memory.idleBytes], [1, 0])
  memory.release(part)
  assert.notEqual(part[0], 1)
  assert.equal(memory.take(4_900).buffer, first.buffer)
})

test('a small part is kept as a copy, and so is what leaves the pool', () => {
  const memory = spoiling()
  const whole = memory.take(50_000).fill(1)
  const [small, out] = [memory.kept(whole.subarray(0, 2_000)), memory.copyOut(whole)]
  memory.release(whole)
  assert.deepEqual([small[0], out[0], memory.idleBytes >= 50_000], [1, 1, true])
})

test('idle memory has a limit, and the size that nobody asks for goes first', () => {
  const memory = spoiling(20_000)
  const taken = [8_192, 4_096, 10_240].map(bytes => memory.take(bytes))
  for (const one of taken) memory.release(one)
  assert.deepEqual([memory.idleBytes, taken[0]!.length], [14_336, 0])
})

test('a second release is a bug, and other memory is nobody’s business', () => {
  const memory = spoiling()
  const taken = memory.take(5_000)
  memory.release(taken)
  assert.throws(() => memory.release(taken), /released once/)
  const other = Buffer.alloc(5_000, 1)
  memory.release(other)
  assert.equal(other[0], 1)
})
