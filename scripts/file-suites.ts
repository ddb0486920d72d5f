import assert from 'node:assert/strict'
import { after, before, describe } from 'node:test'
import { pathToFileURL } from 'node:url'
import { noteTimes } from './test-times.ts'

const clocks = () => ({ monotonic: performance.now, date: Date.now, timer: setTimeout })
const REAL_CLOCKS = clocks()

/** Runs test files in this process. Each is a suite of its own, so its hooks hold for its tests alone. */
export function describeFiles(files: readonly string[]): void {
  for (const file of files)
    describe(file, async () => {
      before(() => noteTimes(null))
      await import(pathToFileURL(file).href)
      // It comes after the hooks of the file, which stop its processes.
      after(() => noteTimes(file))
      // A later file would wait for ever, and be blamed for it.
      after(() => assert.deepEqual(clocks(), REAL_CLOCKS, `${file} has left a mock of a clock`))
    })
}
