import assert from 'node:assert/strict'
import { test } from 'node:test'
import { textLines } from '../../../../src/clients/cli/text-lines.ts'

async function* bytes(text: string, size: number): AsyncGenerator<Buffer> {
  const all = Buffer.from(text)
  for (let at = 0; at < all.length; at += size) yield all.subarray(at, at + size)
}

test('only \\n ends a line, wherever the bytes were cut', async () => {
  const lines = ['a\u2028b\u2029c', 'd\re\r', '', 'é€😀']
  for (const size of [1, 2, 5, 1_000])
    for (const end of ['', '\n'])
      assert.deepEqual(await Array.fromAsync(textLines(bytes(lines.join('\n') + end, size))), lines)
})
