// Runs files of tests in the given order, each in a process. `node --test` would sort them by name, and start a fixed number.

import { appendFileSync, mkdirSync, rmSync } from 'node:fs'
import { cpus } from 'node:os'
import { basename, join, relative } from 'node:path'
import { PassThrough } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { run } from 'node:test'
import { spec, type TestEvent } from 'node:test/reporters'
import { setTimeout as pause } from 'node:timers/promises'
import brief, { inFull } from './brief-reporter.ts'
import { Progress } from './ci/progress.ts'
import noSkips from './no-skips.ts'

const LOGS = join('.dmq', 'test-logs')
const SAMPLE_MS = 2_000
/** While the cores are idle for this share of the time, the running files mostly wait, and one more starts. */
const IDLE_SHARE = 0.25

type Limits = {
  readonly concurrency: { readonly min: number; readonly max: number }
  readonly timeoutMs: number
}

/** Returns the exit code. No test is tried again: one that fails and then passes has found something. */
export async function runSuite(
  files: readonly string[],
  { concurrency, timeoutMs }: Limits,
): Promise<number> {
  const reporters = [
    process.env.DMQ_TEST_REPORTER === 'spec' ? new spec() : brief,
    ...(process.env.DMQ_TEST_SKIPS === 'fail' ? [noSkips] : []),
  ].map(reporter => {
    const events = new PassThrough({ objectMode: true })
    return { events, done: pipeline(events, reporter, process.stdout, { end: false }) }
  })
  const report = (event: TestEvent): void => {
    for (const { events } of reporters) events.write(event)
  }

  const kept: string[] = []
  const progress = Progress.of(process.env.DMQ_TEST_PROGRESS)
  const left = files.filter(file => !progress.hasPassed(file))
  if (left.length < files.length) console.log(`${files.length - left.length} files have passed before.`)
  await inTurns(left, concurrency, async file => {
    const folder = join(LOGS, file.startsWith('test/') ? file.slice('test/'.length) : basename(file))
    const hasPassed = await progress.attempt(file, () => runFile(file, folder, timeoutMs, report))
    if (hasPassed) rmSync(folder, { recursive: true })
    else kept.push(folder)
  })
  for (const { events } of reporters) events.end()
  await Promise.all(reporters.map(({ done }) => done))
  if (kept.length === 0) return Number(process.exitCode ?? 0)
  console.log(`The output of each failed file, and the logs of its nodes, are in:\n  ${kept.join('\n  ')}`)
  return 1
}

/** Returns whether the file has passed. */
async function runFile(
  file: string,
  folder: string,
  timeoutMs: number,
  report: (event: TestEvent) => void,
): Promise<boolean> {
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  const keep = (text: string): void => appendFileSync(join(folder, 'output.txt'), text)
  const options = {
    files: [file],
    execArgv: [`--test-timeout=${timeoutMs}`, '--import=./scripts/test-process.ts'],
    env: { ...process.env, DMQ_TEST_PROGRESS: undefined, DMQ_TEST_LOGS: join(process.cwd(), folder) },
  }
  let hasPassed = true
  for await (const event of run(options) as AsyncIterable<TestEvent>) {
    const { type, data } = event
    if (type === 'test:stdout' || type === 'test:stderr' || type === 'test:diagnostic')
      keep(`${data.message.trimEnd()}\n`)
    if (type === 'test:pass') keep(`✔ ${data.name} (${relative('.', data.file ?? file)})\n`)
    if (type === 'test:fail') keep(inFull(data))
    const isSkipped = type === 'test:pass' && data.skip !== undefined && data.skip !== false
    hasPassed &&= type !== 'test:fail' && !(isSkipped && process.env.DMQ_TEST_SKIPS === 'fail')
    report(event)
  }
  return hasPassed
}

async function inTurns(
  files: readonly string[],
  { min, max }: Limits['concurrency'],
  work: (file: string) => Promise<void>,
): Promise<void> {
  const running = new Set<Promise<unknown>>()
  for (const file of files) {
    while (running.size >= min) {
      const before = cpuTimes()
      const isSampled = await Promise.race([pause(SAMPLE_MS, true, { ref: false }), ...running])
      const { idle, all } = cpuTimes()
      if (isSampled === true && running.size < max && idle - before.idle > IDLE_SHARE * (all - before.all))
        break
    }
    const done: Promise<unknown> = work(file).then(() => void running.delete(done))
    running.add(done)
  }
  await Promise.all(running)
}

function cpuTimes(): { readonly idle: number; readonly all: number } {
  const sum = (values: number[]): number => values.reduce((a, b) => a + b, 0)
  const cores = cpus().map(({ times }) => times)
  return { idle: sum(cores.map(({ idle }) => idle)), all: sum(cores.flatMap(Object.values)) }
}
