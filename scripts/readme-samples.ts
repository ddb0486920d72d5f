// Follows the README as its reader does: `npm start` in a fresh clone, and then each block as it stands, at other ports.

import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePortsInRow } from '../test/harness/ports.ts'
import { until } from '../test/harness/until.ts'

/** What each sample prints, in the order of the page. */
const PRINTS = [/o-1 has its invoice over 30/, /the result is 42/]

export async function tryReadme(clone: string): Promise<void> {
  const [metadata, , , storage, , , kafka] = (await freePortsInRow(9)).map(String)
  const ports = ['--metadata-port', metadata!, '--storage-port', storage!, '--kafka-port', kafka!]
  await using _cluster = await started(clone, 'npm', ['start', '--', ...ports], /Things to try/)

  const page = readFileSync(join(clone, 'README.md'), 'utf8')
    .replaceAll(':9091', `:${metadata}`)
    .replaceAll(':19092', `:${kafka}`)
  const prints = [...PRINTS]
  const env = { ...process.env, DMQ_BOOTSTRAP: `localhost:${metadata}` }
  // The commands behind a sample run while it does.
  await using samples = new AsyncDisposableStack()
  for (const [, language, block] of [...page.matchAll(/```(\w+)\n(.*?)```/gs)].slice(1)) {
    if (language === 'sh') {
      const { stdout } = await promisify(execFile)('bash', ['-ec', block!], { cwd: clone, env })
      assert.match(stdout, /\{"invoice":"invoice over 30","approval":"sales"\}/)
      continue
    }
    writeFileSync(join(clone, 'sample.mjs'), block!)
    const variables = { DMQ_URL: `http://localhost:${metadata}` }
    samples.use(await started(clone, 'node', ['sample.mjs'], prints.shift()!, variables))
  }
  if (prints.length > 0) throw new Error(`the README has no sample that prints ${prints[0]}`)
}

/** Resolves when the program has printed this. Disposing of it is Ctrl-C. */
async function started(
  cwd: string,
  program: string,
  args: string[],
  prints: RegExp,
  variables: NodeJS.ProcessEnv = {},
): Promise<AsyncDisposable> {
  const child = spawn(program, args, {
    cwd,
    env: { ...process.env, ...variables },
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const closed = new Promise(resolve => child.once('close', resolve))
  const stop = async (): Promise<void> => {
    if (child.exitCode === null) process.kill(-child.pid!, 'SIGINT')
    await closed
  }
  let output = ''
  child.stdout.on('data', text => (output += text))
  await until(
    () => `${program} ${args[0]} prints ${prints}; it has printed: ${output}`,
    async () => prints.test(output),
  ).catch(async error => {
    await stop()
    throw error
  })
  return { [Symbol.asyncDispose]: stop }
}
