import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { stopThenGiveUp } from '../shared/io/repeated-signals.ts'
import { missingHeapFlags, withThreads } from './heap-flags.ts'
import { EXIT, outlivesHangUp, SERVES } from './process.ts'
import { PACKAGE_FOLDER } from './version.ts'

/** A node that runs in a process of its own, under `dmq up` or `dmq server`. */
export type Child = { readonly kind: 'metadata' | 'storage'; readonly process: ChildProcess }

export const MAIN = join(PACKAGE_FOLDER, 'bin', 'dmq.mjs')
const STOP_TIMEOUT_MS = 10_000

/** The nodes that have started, and so stop in order when their channel closes. */
const serving = new WeakSet<ChildProcess>()

/** Starts a node. It stops when this process says so: nodes stop in order. If this process dies, the channel to it closes, and the node stops, too. */
export function spawnNode(args: readonly string[], variables: NodeJS.ProcessEnv): ChildProcess {
  const terminal = process.stdout.isTTY === true
  const env = {
    ...withThreads(process.env),
    ...variables,
    DMQ_SUPERVISED: '1',
    ...(terminal ? { LOG_FORMAT: process.env.LOG_FORMAT ?? 'story', FORCE_COLOR: '1' } : {}),
  }
  const heap = missingHeapFlags([], process.env.NODE_OPTIONS)
  const child = spawn(process.execPath, [...heap, MAIN, ...args], {
    env,
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
  return child.on('message', message => message === SERVES && serving.add(child))
}

/** The nodes that stop together. */
export type Children<C extends Child> = {
  readonly running: ReadonlySet<C>
  /** Starts one more, unless they are stopping. */
  add(start: () => C): void
  /** Stops them all, and ends this process with an error. */
  fail(): void
}

/** Stops all nodes, and then this process, on a signal, or when the channel to its launcher closes. `ended` hears of a node that ends by itself, and returns whether the others must stop too. */
export function stopTogether<C extends Child>(
  nodes: readonly C[],
  ended: (node: C, how: string) => boolean,
): Children<C> {
  const running = new Set<C>()
  let stopping = false
  const stop = async (code: number): Promise<void> => {
    if (stopping) process.exit(EXIT.failed)
    stopping = true
    // Storage nodes stop first: while the controller lives, they can hand over what they lead.
    for (const kind of ['storage', 'metadata'] as const)
      await Promise.all([...running].filter(node => node.kind === kind).map(stopOne))
    process.exit(code)
  }

  const onSignal = stopThenGiveUp(
    () => void stop(EXIT.ok),
    () => process.exit(EXIT.failed),
  )
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, onSignal)
  if (!outlivesHangUp()) process.on('SIGHUP', onSignal)

  const fail = (): void => {
    if (!stopping) void stop(EXIT.failed)
  }
  const watch = (node: C): void => {
    running.add(node)
    node.process.on('exit', (code, signal) => {
      running.delete(node)
      if (!stopping && ended(node, signal ?? `exit code ${code}`)) fail()
    })
  }
  for (const node of nodes) watch(node)

  const leave = (): void => {
    if (!stopping) void stop(EXIT.ok)
  }
  if (process.env.DMQ_SUPERVISED === '1') {
    process.on('disconnect', leave)
    // The launcher ended while this process started.
    if (process.connected === false) leave()
  }
  return {
    running,
    fail,
    add(start) {
      if (!stopping) watch(start())
    },
  }
}

export function hasEnded({ process: { exitCode, signalCode } }: Child): boolean {
  return exitCode !== null || signalCode !== null
}

async function stopOne(node: Child): Promise<void> {
  if (hasEnded(node)) return
  const child = node.process
  const over = new Promise<void>(resolve => child.once('exit', () => resolve()))
  // On Windows every signal kills at once.
  if (serving.has(child) && child.connected) child.disconnect()
  else child.kill('SIGTERM')
  const timer = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS)
  await over
  clearTimeout(timer)
}
