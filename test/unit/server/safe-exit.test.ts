import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'

/** Ends a process whose other threads are at work for so many looks. Returns its exit code, and how often it looked. */
function ended(ending: string, busyLooks: number) {
  const script = `
    import { writeSync } from 'node:fs'
    import { makeExitSafe } from ${JSON.stringify(import.meta.resolve('../../../src/server/safe-exit.ts'))}
    let looks = 0
    process.cpuUsage = before => ({ user: before && ++looks <= ${busyLooks} ? 10_000 : 0, system: 0 })
    makeExitSafe()
    process.on('exit', () => writeSync(1, String(looks)))
    ${ending}`
  const { status, stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', script])
  return [status, String(stdout)]
}

test('a process that is ended waits for its other threads, and keeps its exit code', () => {
  assert.deepEqual(ended('process.exit(2)', 3), [2, '4'])
  assert.deepEqual(ended('throw new Error("a bug")', 3), [1, '4'])
})

test('a thread that never rests does not keep it from ending', () => {
  assert.deepEqual(ended('process.exit(0)', Infinity), [0, '25'])
})

test('a process that has run out of work does not wait', () => {
  assert.deepEqual(ended('', 3), [0, '0'])
})
