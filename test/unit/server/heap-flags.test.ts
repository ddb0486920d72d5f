import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { HEAP_FLAGS, missingHeapFlags } from '../../../src/server/heap-flags.ts'

const dmq = join(import.meta.dirname, '..', '..', '..', 'bin', 'dmq.mjs')

test('flags that the command line or NODE_OPTIONS names stay as they are said there', () => {
  assert.deepEqual(missingHeapFlags([]), HEAP_FLAGS)
  assert.deepEqual(missingHeapFlags(HEAP_FLAGS), [])
  const ownFlag = '--max-semi-space-size=1'
  assert.deepEqual(missingHeapFlags(['--expose-gc', ownFlag]), [])
  assert.deepEqual(missingHeapFlags(['--max_semi_space_size=1']), [])
  assert.deepEqual(missingHeapFlags([], `--no-warnings ${ownFlag}`), [])
})

/** Returns the process id and the flags of each start of Node. */
function starts(args: readonly string[]): { pid: number; flags: string[] }[] {
  const printFlags = 'console.log(JSON.stringify({pid:process.pid,flags:process.execArgv}))'
  const env = { ...process.env, NODE_OPTIONS: `--import=data:text/javascript,${printFlags}` }
  const { stdout } = spawnSync(process.execPath, args, { env, encoding: 'utf8' })
  return stdout
    .split('\n')
    .filter(line => line.startsWith('{'))
    .map(line => JSON.parse(line) as { pid: number; flags: string[] })
}

test('a node begins anew with the flags, in the same process; a command does not', {
  skip: process.platform === 'win32' ? 'a process cannot begin again on Windows' : false,
}, () => {
  for (const kind of ['metadata', 'storage']) {
    const [first, second, ...more] = starts([dmq, kind, '--help'])
    assert.deepEqual([first!.flags, second!.flags, more], [[], HEAP_FLAGS, []])
    assert.equal(second!.pid, first!.pid)
  }
  assert.equal(starts([dmq, 'topic', '--help']).length, 1)
})

test('a node that is started with the flags does not begin anew', () => {
  assert.equal(starts([...HEAP_FLAGS, dmq, 'metadata', '--help']).length, 1)
})

test('V8 knows the flags that are set at run time', () => {
  const script = `
    import * as flags from '${pathToFileURL(join(import.meta.dirname, '..', '..', '..', 'src', 'server', 'heap-flags.ts'))}'
    flags.keepHeapTight()
    flags.startObjectsYoung()`
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
    encoding: 'utf8',
  })
  assert.equal(status, 0)
  assert.doesNotMatch(stderr, /unrecognized flag|illegal value/)
})
