import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { Worker } from 'node:worker_threads'
import type { Order, Report } from './command-thread.ts'
import { CLUSTER_KEY, main } from './program.ts'
import { endWithUs } from './server-process.ts'
import { within } from './until.ts'

export type Run = { readonly code: number; readonly out: string; readonly err: string }
export type Started = ChildProcess & { readonly ended: Promise<Run> }

type Setting = {
  /** Added to our environment. */
  readonly env?: NodeJS.ProcessEnv
  readonly input?: string | Buffer
  /** Counts for commands that get a process. */
  readonly cwd?: string
  /** The path of a `dmq`, such as that of an older release. It gets a process. */
  readonly program?: string
}

/** Commands that need a process: they run nodes, take the locks of their folders, or write secrets under its umask. */
const OF_A_PROCESS = ['metadata', 'storage', 'server', 'up', 'log', 'recover', 'clone', 'cert', 'login']

const idleThreads: Worker[] = []

/** Starts `dmq` as a process, with pipes on all sides: for tests of signals and pipes. `env` is added to our environment. */
export function spawnDmq(
  args: readonly string[],
  env: NodeJS.ProcessEnv = {},
  cwd = '.',
  program = main,
): Started {
  // Only this clone is built: an older release runs from its sources.
  const compiled = program === main ? {} : { DMQ_COMPILED: '0' }
  const child = spawn(process.execPath, [program, ...args], {
    env: { ...process.env, ...compiled, ...env },
    cwd,
  })
  endWithUs(child)
  // A command that refuses its input does not read it to the end.
  child.stdin.on('error', () => {})
  const all = Promise.all([once(child, 'close'), text(child.stdout), text(child.stderr)])
  return Object.assign(child, { ended: all.then(([[code], out, err]) => ({ code, out, err })) })
}

/** Runs a command line of `dmq` to its end; under `npm test` in a thread of this process if it can, which takes a fraction of the time. */
export function runCommand(
  args: readonly string[],
  { env = {}, input = '', cwd, program }: Setting = {},
): Promise<Run> {
  const what = `dmq ${args.join(' ').slice(0, 200)} ends`
  if (process.env.DMQ_TEST_COMMANDS === 'thread' && program === undefined && !OF_A_PROCESS.includes(args[0]!))
    return within(what, inThread({ args, env: { ...process.env, ...env }, input }))
  const child = spawnDmq(args, env, cwd, program)
  child.stdin!.end(input)
  return within(what, child.ended)
}

function inThread(order: Order): Promise<Run> {
  const thread =
    idleThreads.pop() ?? new Worker(new URL('command-thread.ts', import.meta.url), { execArgv: [] })
  const pieces: Record<'stdout' | 'stderr', Uint8Array[]> = { stdout: [], stderr: [] }
  const { promise, resolve, reject } = Promise.withResolvers<Run>()
  const end = (code: number): void =>
    resolve({ code, out: `${Buffer.concat(pieces.stdout)}`, err: `${Buffer.concat(pieces.stderr)}` })
  const take = (report: Report): void => {
    if ('stream' in report) return void pieces[report.stream].push(report.bytes)
    thread.off('message', take).off('exit', end).off('error', reject).unref()
    idleThreads.push(thread)
    end(report.code)
  }
  thread.on('message', take).on('exit', end).on('error', reject).ref()
  thread.postMessage(order)
  return promise
}

export function startDmq(bootstrap: string, args: readonly string[]): Started {
  return spawnDmq(args, { DMQ_BOOTSTRAP: bootstrap, NO_COLOR: '1' })
}

export function runDmq(bootstrap: string, input: string | Buffer, args: readonly string[]): Promise<Run> {
  return runCommand(args, { env: { DMQ_BOOTSTRAP: bootstrap, NO_COLOR: '1' }, input })
}

/** Runs a command that asks the metadata nodes at `urls`; returns what it prints. A failure has `code`, `stdout` and `stderr`. */
export async function dmq(urls: readonly string[], ...args: string[]): Promise<string> {
  const { code, out, err } = await runCommand(args, { env: { CLUSTER_KEY, DMQ_BOOTSTRAP: urls.join(',') } })
  if (code === 0) return out
  throw Object.assign(new Error(`dmq ${args.join(' ')} has failed\n${err}`), {
    code,
    stdout: out,
    stderr: err,
  })
}
