// npm test: the tests that need nothing.
// npm test -- FOLDER ...: those in these folders, and their cluster tests.
// npm test -- --kind unit|cluster|outside [FOLDER ...]: the tests of one kind.
// npm test -- FILE ...: only these files, with a line for each test. Flags of `node --test` may stand before them.
// A run always ends: anything that a failed test leaves behind ends with its process (`test-process.ts`). No limit here is about
// speed. docs/internals/tests.md has the environment variables.

import { statSync } from 'node:fs'
import { KINDS, type Kind, testFiles } from './ci/kinds.ts'
import { runAll } from './run.ts'
import { inSharedProcesses } from './shared-processes.ts'
import { runSuite } from './suite.ts'
import { watchTimes } from './test-times.ts'
import { useBundles } from './use-bundles.ts'

/** Files at a time, and the limit for one test: enough for the slowest on a machine that is eight times as slow. A test may set its own. */
const LIMITS = { concurrency: { min: 3, max: 8 }, timeoutMs: 1_200_000 }

await useBundles()
watchTimes()

const args = process.argv.slice(2)
if (args.length === 0) await runKinds(['unit'], [])
else if (args[0] === '--kind') await runKinds([kindNamed(args[1])], args.slice(2))
else if (args.every(isFolder)) await runKinds(['cluster', 'unit'], args)
else runNamed()

function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false
}

function kindNamed(name: string | undefined): Kind {
  return KINDS.find(kind => kind === name) ?? refuse(`--kind is ${name}; expected one of: ${KINDS.join(' ')}`)
}

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}

async function runKinds(kinds: readonly Kind[], named: readonly string[]): Promise<void> {
  const folders = named.length === 0 ? ['test'] : named
  const missing = folders.find(folder => !isFolder(folder))
  if (missing !== undefined) refuse(`${missing} is no folder; expected one such as test/kafka`)
  const files = kinds.flatMap(kind =>
    kind === 'unit' ? inSharedProcesses(testFiles(kind, folders)) : testFiles(kind, folders),
  )
  if (files.length === 0) refuse(`there are no ${kinds.join(' or ')} tests in ${folders.join(', ')}`)
  process.exitCode = await runSuite(files, LIMITS)
}

function runNamed(): never {
  const reporters = [
    process.env.DMQ_TEST_REPORTER ?? 'spec',
    ...(process.env.DMQ_TEST_SKIPS === 'fail' ? ['./scripts/no-skips.ts'] : []),
  ]
  runAll([
    [
      'node',
      '--test',
      `--test-concurrency=${LIMITS.concurrency.min}`,
      `--test-timeout=${LIMITS.timeoutMs}`,
      '--import=./scripts/test-process.ts',
      ...reporters.flatMap(reporter => [`--test-reporter=${reporter}`, '--test-reporter-destination=stdout']),
      ...args,
    ],
  ])
}
