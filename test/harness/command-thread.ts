// A thread that runs command lines of `dmq`, one after the other. It loads the program once, which is most of what a command costs. A
// thread has a `process` of its own, so each command gets its environment and its standard streams as it would from a shell.

import { join } from 'node:path'
import { Readable, Writable } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { parentPort } from 'node:worker_threads'
import { root } from './program.ts'

export type Order = {
  readonly args: readonly string[]
  readonly env: NodeJS.ProcessEnv
  readonly input: string | Uint8Array
}
/** The output comes in pieces, and in the end the exit code. A command may also end the whole thread, with that code. */
export type Report =
  { readonly stream: 'stdout' | 'stderr'; readonly bytes: Uint8Array } | { readonly code: number }

/** A process exits at a failure, whatever is still under way. Here that gets a moment to end, so that the thread can be used again. */
const GRACE_MS = 50

const port = parentPort!
const report = (what: Report): void => port.postMessage(what)
const file = process.env.DMQ_COMPILED === '1' ? 'dist/node/program.js' : 'src/program.ts'
const { runProgram }: typeof import('../../src/program.ts') = await import(
  pathToFileURL(join(root, file)).href
)

function outputTo(stream: 'stdout' | 'stderr'): Writable {
  return new Writable({
    write(bytes: Buffer, _encoding, done) {
      report({ stream, bytes: new Uint8Array(bytes) })
      done()
    },
  })
}

port.on('message', async ({ args, env, input }: Order) => {
  for (const name of Object.keys(process.env)) delete process.env[name]
  for (const [name, value] of Object.entries(env)) if (value !== undefined) process.env[name] = value
  const stdin = Readable.from(input.length === 0 ? [] : [Buffer.from(input)], { objectMode: false })
  for (const [name, value] of Object.entries({
    stdin,
    stdout: outputTo('stdout'),
    stderr: outputTo('stderr'),
  }))
    Object.defineProperty(process, name, { value, configurable: true })

  // As a process does, a command ends when it has nothing left to wait for. So a socket that it leaves open shows here too.
  let exit: NodeJS.Timeout | undefined
  // Node's code for a program whose promise never settles.
  let failure: number | null = 13
  port.unref()
  process.once('beforeExit', () => {
    clearTimeout(exit)
    report({ code: failure ?? Number(process.exitCode ?? 0) })
    process.exitCode = undefined
    port.ref()
  })
  failure = await runProgram(args)
  if (failure !== null) exit = setTimeout(() => process.exit(failure), GRACE_MS).unref()
})
