import { spawnSync } from 'node:child_process'

const OUTPUT_BYTES_MAX = 64 * 1024 * 1024

export type TestRun = {
  readonly hasPassed: boolean
  /** The name of the first test that has failed. Null: none has. */
  readonly failed: string | null
  readonly output: string
}

/** Runs a file of tests in a copy of the code, as `npm test -- FILE` does. So the nodes that it starts are bundled from that copy. */
export function runTestFile(folder: string, file: string): TestRun {
  const { status, stdout, stderr } = spawnSync(process.execPath, ['scripts/test.ts', file], {
    cwd: folder,
    // A file may skip a test that needs a foreign client. If that test is the one that finds the bug, the bug escapes.
    env: { ...process.env, DMQ_TEST_REPORTER: 'tap', DMQ_TEST_SKIPS: undefined },
    encoding: 'utf8',
    maxBuffer: OUTPUT_BYTES_MAX,
  })
  return { hasPassed: status === 0, failed: firstFailureIn(stdout, file), output: `${stdout}${stderr}` }
}

/**
 * Returns the name of the first test that has failed in a report in TAP. Node reports a file that cannot be loaded as a failed
 * test with the file's name. That does not count, or an edit that breaks the syntax would pass for a bug that was caught.
 */
export function firstFailureIn(tap: string, file: string): string | null {
  const names = Array.from(tap.matchAll(/^ *not ok \d+ - (.*)$/gm), ([, name]) => name!)
  return names.find(name => !name.replaceAll('\\\\', '/').endsWith(file)) ?? null
}
