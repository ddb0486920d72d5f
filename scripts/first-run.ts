// npm run first-run: the first minutes of a user, on any system. It runs `npm start` and the README's first sample, and then ends npm
// alone, as the stop button of an editor does. The cluster must stop in order. Arguments go to `npm start`.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import { freePortsInRow } from '../test/harness/ports.ts'
import { root } from '../test/harness/program.ts'
import { endWithUs } from '../test/harness/server-process.ts'
import { until, within } from '../test/harness/until.ts'

// The sample finds the library only inside the clone.
mkdirSync(join(root, '.dmq'), { recursive: true })
const folder = mkdtempSync(join(root, '.dmq', 'first-run-'))

/** Resolves when Node has printed this. `output` resolves when no process is left that could print more. */
async function started(args: readonly string[], prints: RegExp) {
  const child = spawn(process.execPath, args, { cwd: root, env: { ...process.env, LOG_FORMAT: 'json' } })
  endWithUs(child)
  let all = ''
  for (const pipe of [child.stdout, child.stderr]) pipe.on('data', text => (all += text))
  const output = once(child, 'close').then(() => all)
  await until(
    () => `${args[0]} prints ${prints}; it has printed: ${all}`,
    async () => prints.test(all),
  )
  return { child, output }
}

const [metadata, , , storage, , , kafka] = (await freePortsInRow(9)).map(String)
const ports = ['--metadata-port', metadata!, '--storage-port', storage!, '--kafka-port', kafka!]
const start = ['start', '--', ...ports, '--folder', join(folder, 'cluster'), ...process.argv.slice(2)]
const npm = await started([process.env.npm_execpath!, ...start], /Things to try/)

const readme = readFileSync(join(root, 'README.md'), 'utf8')
const code = /```js(.*?)```/s.exec(readme)![1]!
writeFileSync(join(folder, 'job.mjs'), code.replace(':9091', `:${metadata}`).replace(':19092', `:${kafka}`))
const sample = await started([join(folder, 'job.mjs')], /o-1 has its invoice over 30/)
sample.child.kill()
await sample.output

npm.child.kill()
const log = await within('the cluster ends with npm', npm.output)
const nodesThat = (event: string): number => log.split(`"event":"${event}"`).length - 1
assert.ok(nodesThat('started') > 0 && nodesThat('stopped') === nodesThat('started'), log)
rmSync(folder, { recursive: true, maxRetries: 10 })
console.log(
  `On ${process.platform}, the first sample has run, and the cluster has stopped in order with npm.`,
)
