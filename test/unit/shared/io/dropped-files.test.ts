import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

test('a file that is dropped without close is closed later, and the process goes on', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'dmq-dropped-'))
  const script = `
    import { fstatSync } from 'node:fs'
    import { setImmediate } from 'node:timers/promises'
    import { nodeAsyncDisk } from '${import.meta.resolve('../../../../src/shared/io/node-async-disk.ts')}'
    async function drop() {
      const file = await nodeAsyncDisk.open(process.argv[1], 'create')
      await file.writeBlocks?.(Buffer.alloc(4096), 0)
      return file.descriptor
    }
    const descriptor = await drop()
    try {
      for (;; await setImmediate()) {
        gc()
        fstatSync(descriptor)
      }
    } catch ({ code }) {
      console.log(code)
    }`
  const args = ['--expose-gc', '--input-type=module', '-e', script, join(folder.path, 'file')]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 150_000 })
  assert.deepEqual([status, stdout.trim()], [0, 'EBADF'], stderr)
})
