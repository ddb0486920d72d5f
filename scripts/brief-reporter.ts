// A reporter of `node --test` for whole suites: a line of progress now and then, failures in full, and a summary.

import { relative, resolve } from 'node:path'
import type { TestEvent } from 'node:test/reporters'
import { inspect } from 'node:util'

const PROGRESS_MS = 15_000
/** Of what a process of a failed test has printed. */
const OUTPUT_LINES_MAX = 60

type Failure = Extract<TestEvent, { type: 'test:fail' }>['data']

export default async function* brief(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const began = performance.now()
  const seconds = (): string => `${Math.round((performance.now() - began) / 1_000)} s`
  const failures: Failure[] = []
  const skipped = new Map<string, number>()
  const output = new Map<string, string>()
  let passed = 0
  let toldAt = began

  for await (const { type, data } of events) {
    if (type === 'test:stderr' || type === 'test:stdout')
      output.set(data.file, (output.get(data.file) ?? '') + data.message)
    if (type === 'test:fail' && isOwnFailure(data)) {
      failures.push(data)
      yield `✖ ${data.name}\n`
    }
    // These events come when a test ends. Those of the report wait for all files that were started earlier.
    if (type !== 'test:complete' || !data.details.passed) continue
    if (data.skip !== undefined && data.skip !== false)
      skipped.set(`${data.skip}`, (skipped.get(`${data.skip}`) ?? 0) + 1)
    else if (data.details.type !== 'suite' && data.name !== data.file) passed += 1
    if (performance.now() - toldAt < PROGRESS_MS) continue
    toldAt = performance.now()
    yield `${seconds().padStart(7)}  ${passed} passed\n`
  }

  // The failures come last, since the log of a long run is often read by its end alone.
  for (const [file, text] of output)
    if (
      failures.some(failure => failure.file === undefined || failure.file === resolve(file) || isShared(file))
    )
      yield `\nprinted by ${file}:\n${text.split('\n').slice(-OUTPUT_LINES_MAX).join('\n')}`
  for (const failure of failures) yield inFull(failure)
  for (const [reason, count] of skipped) yield `skipped ${count}: ${reason}\n`
  const skips = [...skipped.values()].reduce((sum, count) => sum + count, 0)
  yield `\n${passed} passed, ${failures.length} failed, ${skips} skipped, in ${seconds()}\n`
}

/** A process that runs several files of tests prints under the name of none of them. */
function isShared(file: string): boolean {
  return !/\.(test|long)\.ts$/.test(file)
}

/** A suite also fails when one of its tests does. */
function isOwnFailure({ details }: Failure): boolean {
  return (details.error as { failureType?: string }).failureType !== 'subtestsFailed'
}

export function inFull({ name, file, line, details: { error } }: Failure): string {
  const where = file === undefined ? '' : `\n  at ${relative('.', file)}:${line}`
  return `\n✖ ${name}${where}\n${inspect(error.cause ?? error, { depth: 4 }).replaceAll(/^/gm, '  ')}\n`
}
