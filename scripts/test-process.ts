// Loaded into every process that runs tests. It ends the process, even if a failed test has left something running.
// Node's own --test-force-exit ends it before all results are reported, and those results are missing without a word.

import { after } from 'node:test'
import { isMainThread } from 'node:worker_threads'
import { makeExitSafe } from '../src/server/safe-exit.ts'
import { pool } from '../src/shared/base/memory-pool.ts'
import { noteTimesAtExit } from './test-times.ts'

/** Time for the hooks of the test files, which stop whole clusters: they run after the hook below. */
const HOOKS_MS = 60_000

if (isMainThread && process.env.NODE_TEST_CONTEXT !== undefined) {
  makeExitSafe()
  noteTimesAtExit()
  after(() => {
    setTimeout(() => process.exit(), HOOKS_MS).unref()
  })
}

// Tests fail if anybody reads memory that was given back. Their batches are small, so small pieces are used again too.
pool.limits = { ...pool.limits, pieceBytesMin: 64, spoils: true }
