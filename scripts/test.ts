// npm test: all tests except the long ones.
// npm run test-long: the long ones, which kill, cut off and restart whole clusters for minutes, or try thousands of random histories.
// npm test -- FILE ...: only these files. Cluster tests start real processes and often wait for them, so several files run at a time on
// the two cores that they are made for. Those of the short suite share processes (`shared-processes.ts`).
// A run always ends: anything that a failed test leaves behind ends with its process (`test-process.ts`). No limit here is about
// speed. DMQ_TEST_SLOWEST=N prints the N slowest files in the end, and DMQ_TEST_REPORTER=spec every test of a suite.
// With DMQ_TEST_SKIPS=fail, a skipped test fails the run.

import { globSync } from 'node:fs'
import { join } from 'node:path'
import { bundleProgram, bundleTesting, writeConsole } from './bundle.ts'
import { runAll } from './run.ts'
import { inSharedProcesses } from './shared-processes.ts'
import { printSlowestAtExit } from './test-times.ts'

// Hundreds of processes run the same sources: each is compiled once.
process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, '..', 'node_modules', '.cache', 'compiled')
// Nodes, commands and the clusters of `dmq/testing` run as they are published: they start in less than half the time.
await Promise.all([bundleProgram(), bundleTesting(), writeConsole()])
process.env.DMQ_COMPILED = '1'
process.env.STORAGE_SPOIL_MEMORY = 'true'
const LONG = ['test/long/*.test.ts', 'test/**/*.long.test.ts']
/** The node's limits for a handshake and a login are real seconds, so these files need both cores. */
const ALONE = ['test/kafka/crowd.long.test.ts']
/** Files at a time, and the limit for one test: enough for the slowest on a machine that is eight times as slow. A test may set its own. */
const SHORT_RUN = { concurrency: 5, timeoutMs: 600_000 }
const LONG_RUN = { concurrency: 3, timeoutMs: 1_200_000 }

const [first, ...rest] = process.argv.slice(2)
const files =
  first === undefined
    ? inSharedProcesses(globSync('test/**/*.test.ts', { exclude: LONG }).sort())
    : first === '--long'
      ? globSync(LONG).sort()
      : [first, ...rest]
const isLong = files.some(file => /\blong\b/.test(file))
const { concurrency, timeoutMs } = isLong ? LONG_RUN : SHORT_RUN
// The long tests have the time to run each command as a process, as users do.
process.env.DMQ_TEST_COMMANDS ??= isLong ? 'process' : 'thread'
const isWholeSuite = first === undefined || first === '--long'
const reporters = [
  process.env.DMQ_TEST_REPORTER ?? (isWholeSuite ? './scripts/brief-reporter.ts' : 'spec'),
  ...(process.env.DMQ_TEST_SKIPS === 'fail' ? ['./scripts/no-skips.ts'] : []),
]
if (process.env.DMQ_TEST_SLOWEST !== undefined) printSlowestAtExit(Number(process.env.DMQ_TEST_SLOWEST))
const runs = [files.filter(file => ALONE.includes(file)), files.filter(file => !ALONE.includes(file))]
runAll(
  (first === '--long' ? runs : [files]).map((some): [string, ...string[]] => [
    'node',
    '--test',
    `--test-concurrency=${concurrency}`,
    `--test-timeout=${timeoutMs}`,
    '--import=./scripts/test-process.ts',
    ...reporters.flatMap(reporter => [`--test-reporter=${reporter}`, '--test-reporter-destination=stdout']),
    ...some,
  ]),
)
