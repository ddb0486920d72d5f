#!/usr/bin/env node
// The `dmq` command. Plain JavaScript, so that an old Node gets a sentence instead of a syntax error: the program
// itself needs Node 26. The published package has it compiled. In a clone the TypeScript sources run as they are; with
// DMQ_COMPILED=1 the compiled program runs there, too, as in `npm test`.

import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isatty } from 'node:tty'
import { fileURLToPath, pathToFileURL } from 'node:url'

// SIGHUP ends a process whose terminal is closed. A process without a terminal lives on: it gets the signal from logrotate, or
// under `nohup`, which asks in vain that it be ignored: Node forgets that when it starts. This stands first, so that it holds
// for every command, from its start on.
if (![0, 1, 2].some(isatty)) process.on('SIGHUP', () => {})

const root = dirname(dirname(fileURLToPath(import.meta.url)))
const inClone = existsSync(join(root, 'src', 'main.ts'))
const isCompiled = !inClone || process.env.DMQ_COMPILED === '1'

/** The address of a module, without its ending, in whichever form it is here. */
function moduleAt(...path) {
  const file = isCompiled
    ? `${join(root, 'dist', 'node', path.at(-1))}.js`
    : `${join(root, 'src', ...path)}.ts`
  return pathToFileURL(file).href
}

/**
 * Nodes and copies begin anew with the flags of their heap, in the same process: flags that are set later come too late. Not where
 * the process has a channel to its parent, which would be lost; such parents pass the flags themselves.
 */
async function withHeapFlags() {
  const runsLong = ['metadata', 'storage', 'copy'].includes(process.argv[2])
  if (!runsLong || process.channel !== undefined || process.platform === 'win32') return
  const { missingHeapFlags, withThreads } = await import(moduleAt('server', 'heap-flags'))
  const missing = missingHeapFlags(process.execArgv, process.env.NODE_OPTIONS)
  if (missing.length === 0) return
  const args = [process.execPath, ...missing, ...process.execArgv, ...process.argv.slice(1)]
  process.execve(process.execPath, args, withThreads(process.env))
}

if (Number(process.versions.node.split('.')[0]) >= 26) {
  await withHeapFlags()
  const { enableCompileCache } = await import('node:module')
  enableCompileCache()
  await import(moduleAt('main'))
} else if (existsSync(join(root, 'scripts', 'bootstrap.mjs'))) {
  process.argv.splice(2, 0, 'bin/dmq.mjs')
  await import(pathToFileURL(join(root, 'scripts', 'bootstrap.mjs')).href)
} else {
  console.error(
    `dmq: needs Node 26 or later; this is Node ${process.versions.node}. Install Node 26 (https://nodejs.org).`,
  )
  process.exit(1)
}
