import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { Cluster } from '../../src/testing/index.ts'
import { root } from '../harness/program.ts'
import { endWithUs } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'

export type Sample = { readonly child: ChildProcess; prints(...lines: string[]): Promise<void> }

const textOf = (page: string): string => readFileSync(join(root, 'docs', 'using', `${page}.md`), 'utf8')

export function samplesIn(page: string): [string, ...string[]] {
  return Array.from(textOf(page).matchAll(/```js\n(.*?)```/gs), ([, code]) => code) as [string, ...string[]]
}

/** Returns the samples of a page, which must begin with one. */
export function samplesOf(page: string): [string, ...string[]] {
  assert.match(
    textOf(page).split('\n## ')[0]!,
    /```js\n/,
    `${page}.md has no sample before its first section`,
  )
  return samplesIn(page)
}

/** Runs a sample with the addresses of the cluster and of the library. It finds other packages in `cwd`. */
export function runSample(
  t: TestContext,
  cluster: Cluster,
  sample: string,
  { env = {}, cwd = root }: { readonly env?: NodeJS.ProcessEnv; readonly cwd?: string } = {},
): Sample {
  const code = sample
    .replace('http://localhost:9091', cluster.restUrl)
    .replace('localhost:19092', cluster.brokers[0]!)
    .replace('dmq-queue', import.meta.resolve('../../packages/dmq-queue/src/index.ts'))
  const child = spawn(process.execPath, ['--input-type=module', '--eval', code], {
    cwd,
    env: { NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE, ...env },
  })
  endWithUs(child)
  t.after(() => child.kill('SIGKILL'))
  let printed = ''
  let errors = ''
  child.stdout.on('data', chunk => (printed += chunk))
  child.stderr.on('data', chunk => (errors += chunk))
  return {
    child,
    async prints(...lines) {
      await until(
        () => `the sample prints ${lines.length} lines: ${printed}${errors}`,
        async () => printed.split('\n').length > lines.length,
      )
      assert.deepEqual(printed.trimEnd().split('\n'), lines, errors)
    },
  }
}
