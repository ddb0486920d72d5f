// npm test: one path through each feature, and the quick unit tests.
// npm run test-long: the parts `long` and `details`, with edge cases, kills and restarts. With files, only those.
// npm test -- --part NAME: the files of one part of CI (`ci/parts.ts`). With files after the name, only those, as a suite.
// npm test -- FILE ...: only these files, with a line for each test. Flags of `node --test` may stand before them.
// A run always ends: anything that a failed test leaves behind ends with its process (`test-process.ts`). No limit here is about
// speed. docs/internals/tests.md has the environment variables.

import { filesOf, isQuick, partNamed } from './ci/parts.ts'
import { runAll } from './run.ts'
import { inSharedProcesses } from './shared-processes.ts'
import { runSuite } from './suite.ts'
import { longestFirst, watchTimes } from './test-times.ts'
import { useBundles } from './use-bundles.ts'

/** Files at a time, and the limit for one test: enough for the slowest on a machine that is eight times as slow. A test may set its own. */
const SHORT_RUN = { concurrency: { min: 5, max: 5 }, timeoutMs: 600_000 }
const LONG_RUN = { concurrency: { min: 3, max: 6 }, timeoutMs: 1_200_000 }

await useBundles()
watchTimes()

const args = process.argv.slice(2)
const [first, part, ...some] = args
if (first === undefined) process.exitCode = await runSuite(sharing('short'), SHORT_RUN)
else if (first === '--long')
  process.exitCode = await runSuite(
    args.length > 1 ? longestFirst(args.slice(1)) : [...longestFirst(filesOf('long')), ...sharing('details')],
    LONG_RUN,
  )
else if (first === '--part' && part === 'details' && some.length === 0)
  process.exitCode = await runSuite(sharing(part), SHORT_RUN)
else if (first === '--part')
  process.exitCode = await runSuite(
    longestFirst(some.length > 0 ? some : filesOf(partNamed(part!).name)),
    LONG_RUN,
  )
else runNamed()

function sharing(name: string): string[] {
  return inSharedProcesses(filesOf(name))
}

function runNamed(): never {
  const { concurrency, timeoutMs } = args.every(isQuick) ? SHORT_RUN : LONG_RUN
  const reporters = [
    process.env.DMQ_TEST_REPORTER ?? 'spec',
    ...(process.env.DMQ_TEST_SKIPS === 'fail' ? ['./scripts/no-skips.ts'] : []),
  ]
  runAll([
    [
      'node',
      '--test',
      `--test-concurrency=${concurrency.min}`,
      `--test-timeout=${timeoutMs}`,
      '--import=./scripts/test-process.ts',
      ...reporters.flatMap(reporter => [`--test-reporter=${reporter}`, '--test-reporter-destination=stdout']),
      ...args,
    ],
  ])
}
