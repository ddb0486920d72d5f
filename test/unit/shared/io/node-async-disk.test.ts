import assert from 'node:assert/strict'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { mock, test } from 'node:test'
import { nodeAsyncDisk } from '../../../../src/shared/io/node-async-disk.ts'

test('all bytes are written and read, though the system takes and gives fewer at a time', async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'dmq-disk-'))
  const few = (name: 'read' | 'write'): void => {
    const all = fs[name] as (...args: unknown[]) => void
    mock.method(fs, name, (file: number, bytes: Buffer, from: number, length: number, ...rest: unknown[]) =>
      all(file, bytes, from, Math.min(length, 1_000), ...rest),
    )
  }
  try {
    few('write')
    few('read')
    const file = await nodeAsyncDisk.open(join(folder, 'file'), 'create')
    const [one, two] = [Buffer.alloc(2_500, 'one'), Buffer.alloc(2_500, 'two')]
    await file.write(one, 0)
    await file.writeDurably(two, one.length)
    const found = Buffer.alloc(5_001)
    assert.equal(await file.read(found, 0), 5_000)
    assert.ok(found.subarray(0, 5_000).equals(Buffer.concat([one, two])))
    await file.close()
  } finally {
    mock.restoreAll()
    fs.rmSync(folder, { recursive: true })
  }
})
