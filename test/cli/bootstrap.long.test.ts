import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { root } from '../../harness/program.ts'
import { endWithUs } from '../../harness/server-process.ts'
import { until } from '../../harness/until.ts'

/** Prints its pid, and installs when the file `go` is there. Like npm during a download, it lives on after a signal. */
const NPM = `#!/bin/sh
trap '' INT TERM HUP
echo "npm runs as $$" >&2
until [ -e go ] || [ ! -e package.json ]; do sleep 0.05; done
mkdir -p node_modules
`

function freshClone(context: TestContext): string {
  const clone = mkdtempSync(join(tmpdir(), 'dmq-bootstrap-'))
  context.after(() => rmSync(clone, { recursive: true, force: true }))
  for (const folder of ['scripts', 'runtime', 'path']) mkdirSync(join(clone, folder))
  copyFileSync(join(root, 'scripts', 'bootstrap.mjs'), join(clone, 'scripts', 'bootstrap.mjs'))
  const files = {
    'runtime/package.json': JSON.stringify({ optionalDependencies: { node: process.versions.node } }),
    'package.json': JSON.stringify({ dependencies: { any: '1' } }),
    'package-lock.json': '{}',
    'main.mjs': 'console.error("the script runs")',
    'path/npm': NPM,
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(clone, name), text, { mode: 0o755 })
  return clone
}

function start(clone: string) {
  const child = spawn(process.execPath, [join(clone, 'scripts', 'bootstrap.mjs'), 'main.mjs'], {
    env: { ...process.env, PATH: `${join(clone, 'path')}${delimiter}${process.env.PATH}` },
  })
  endWithUs(child)
  let output = ''
  child.stderr.on('data', text => (output += text))
  return {
    child,
    exited: once(child, 'exit'),
    output: once(child, 'close').then(() => output),
    printed: async (pattern: RegExp) => {
      await until(`it prints ${pattern}`, async () => pattern.test(output))
      return pattern.exec(output)!
    },
  }
}

test('of two first commands, one installs and the other waits', async context => {
  const clone = freshClone(context)
  const first = start(clone)
  await first.printed(/npm runs/)
  const second = start(clone)
  await second.printed(/Waiting for another command/)
  writeFileSync(join(clone, 'go'), '')
  assert.match(await first.output, /the script runs/)
  assert.match(await second.output, /^Waiting.*\nthe script runs\n$/)
})

for (const [signal, code] of Object.entries({ SIGHUP: 129, SIGINT: 130, SIGTERM: 143 }))
  test(`${signal} during the install ends npm too, and the next command installs`, async context => {
    const clone = freshClone(context)
    const first = start(clone)
    const [, pid] = await first.printed(/npm runs as (\d+)\n/)
    first.child.kill(signal as NodeJS.Signals)
    const [exitCode] = await first.exited
    assert.throws(() => process.kill(Number(pid), 0), { code: 'ESRCH' })
    assert.equal(exitCode, code)
    assert.equal(existsSync(join(clone, '.installing')), false)

    writeFileSync(join(clone, 'go'), '')
    assert.match(await start(clone).output, /npm runs as \d+\nthe script runs\n$/)
  })

test('SIGINT to the launcher alone reaches the script', async context => {
  const clone = freshClone(context)
  writeFileSync(join(clone, 'go'), '')
  const script = `process.on('SIGINT', () => process.exit(7)); process.stdin.resume(); console.error('it waits')`
  writeFileSync(join(clone, 'main.mjs'), script)
  const launcher = start(clone)
  await launcher.printed(/it waits/)
  launcher.child.kill('SIGINT')
  assert.equal((await launcher.exited)[0], 7)
})
