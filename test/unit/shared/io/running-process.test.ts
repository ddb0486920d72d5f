import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { isRunning, nameOfProcess } from '../../../../src/shared/io/running-process.ts'
import { until } from '../../../harness/until.ts'

test('a killed process does not run, although its parent never takes note', {
  skip: process.platform !== 'linux',
}, async t => {
  // The shell becomes a program that waits for no child.
  const parent = spawn('sh', ['-c', 'sleep 600 & echo $!; exec sleep 600'])
  t.after(() => parent.kill())
  const name = nameOfProcess(Number(await once(parent.stdout, 'data')))
  await until(
    'the shell is replaced',
    async () => readFileSync(`/proc/${parent.pid}/comm`, 'utf8') === 'sleep\n',
  )
  assert.ok(isRunning(name))
  process.kill(name.pid, 'SIGKILL')
  await until('it counts as ended', async () => !isRunning(name))
  assert.ok(existsSync(`/proc/${name.pid}`))
})
