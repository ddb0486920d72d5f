import { after, before, describe } from 'node:test'
import { pathToFileURL } from 'node:url'
import { noteTimes } from './test-times.ts'

/** Runs test files in this process. Each is a suite of its own, so its hooks hold for its tests alone. */
export function describeFiles(files: readonly string[]): void {
  for (const file of files)
    describe(file, async () => {
      before(() => noteTimes(null))
      await import(pathToFileURL(file).href)
      // It comes after the hooks of the file, which stop its processes.
      after(() => noteTimes(file))
    })
}
