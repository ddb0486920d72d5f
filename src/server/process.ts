import { FatalError, isExplained, messageOf } from 'dmq-wire/base/errors'
import { printableLines } from 'dmq-wire/base/printable'
import { stopThenGiveUp } from '../shared/io/repeated-signals.ts'

/** Exit codes of every `dmq` process and command. */
export const EXIT = { ok: 0, failed: 1, usage: 2 } as const

/** What a node tells its supervisor when it has started. */
export const SERVES = 'serves'

/** Exit code by which a metadata node tells its supervisor that it needs an empty data directory. */
export const LEFT_BEHIND = 3
export class LeftBehind extends FatalError {}

/** A running server that can be stopped once. */
export type Server = {
  stop(): Promise<void>
  /** Reads again what may change while it runs. */
  reload(): void
}

/** Prints one clear line; a bug also shows its stack. */
export function printFatal(error: unknown): void {
  const text = isExplained(error) ? messageOf(error) : ((error as Error).stack ?? messageOf(error))
  process.stderr.write(`dmq: ${printableLines(text)}\n`)
}

export function die(error: unknown): never {
  // The supervisor mends that, and logs it.
  if (error instanceof LeftBehind && process.env.DMQ_SETS_ASIDE === '1') process.exit(LEFT_BEHIND)
  printFatal(error)
  process.exit(EXIT.failed)
}

/** Ends a command when the reader of its output has gone: nothing is left to be done. */
export function endWithReader(error: NodeJS.ErrnoException): void {
  if (error.code === 'EPIPE') process.exit(EXIT.ok)
  die(error)
}

/** Stops the server on Ctrl-C, SIGTERM, or when its terminal is closed; a second signal ends the process at once. */
export function stopOnSignals(server: Server): void {
  const stop = stopThenGiveUp(
    () => void server.stop().then(() => process.exit(EXIT.ok), die),
    () => process.exit(EXIT.failed),
  )

  const supervised = process.env.DMQ_SUPERVISED === '1'
  const reload = (): void => server.reload()
  process.on('SIGTERM', stop)
  // Under `dmq up`, signals of the terminal reach every process at once; the supervisor then stops them in order.
  process.on('SIGINT', supervised ? () => {} : stop)
  process.on('SIGHUP', supervised || outlivesHangUp() ? reload : stop)
  // Log rotation may be set up to send these. By default SIGUSR1 opens Node's debugger to everybody on the machine, and SIGUSR2 kills.
  for (const signal of ['SIGUSR1', 'SIGUSR2'] as const) process.on(signal, reload)

  if (supervised) process.on('disconnect', stop)
  // The supervisor ended while this node started.
  if (supervised && process.connected === false) stop()
  // If the channel has closed meanwhile, `disconnect` stops the node.
  else if (supervised) process.send?.(SERVES, () => {})
}

/** Returns whether this process lives on after SIGHUP. `bin/dmq.mjs` decides that, and then listens to the signal from its first lines on. */
export function outlivesHangUp(): boolean {
  return process.listenerCount('SIGHUP') > 0
}
