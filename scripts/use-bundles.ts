import { join } from 'node:path'
import { bundleProgram, bundleTesting, writeConsole } from './bundle.ts'

/** Has the nodes, commands and clusters of `dmq/testing` that start from now on run as they are published. That halves their time to start. */
export async function useBundles(): Promise<void> {
  // Hundreds of processes run the same sources: each is compiled once.
  process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, '..', 'node_modules', '.cache', 'compiled')
  await Promise.all([bundleProgram(), bundleTesting(), writeConsole()])
  process.env.DMQ_COMPILED = '1'
  process.env.STORAGE_SPOIL_MEMORY = 'true'
  process.env.DMQ_TEST_COMMANDS ??= 'thread'
  process.env.DMQ_TEST_TIMEOUT_FACTOR ??= '4'
}
