import type { RunResult } from '../run.ts'
import type { Options } from './options.ts'
import { Seat } from './seat.ts'
import { failureText, Totals } from './totals.ts'

const PROGRESS_MS = 500

/** Runs many seeds on several processes. Returns the exit status. */
export async function runBatch(options: Options): Promise<number> {
  const totals = new Totals(options)
  const showProgress = !options.json && process.stderr.isTTY === true
  const progress = showProgress ? setInterval(() => printTotals(totals, options), PROGRESS_MS) : null

  const stopped = interrupted()
  await runAll(options, totals, stopped)
  if (progress !== null) {
    clearInterval(progress)
    process.stderr.write('\r\x1b[K')
  }

  process.stdout.write(options.json ? `${JSON.stringify(totals)}\n` : report(totals, options))
  return totals.ok ? 0 : 1
}

/** Listens for Ctrl-C, or the end of a job. The first signal ends the batch with a report of what has run so far; the next one ends it at once. */
function interrupted(): () => boolean {
  let stopped = false
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      stopped = true
    })
  }
  return () => stopped
}

export async function runAll(
  options: Options,
  totals: Totals,
  stopped: () => boolean,
  newSeat = (): Seat => new Seat(),
): Promise<void> {
  const end = performance.now() + options.minutes * 60_000
  let next = options.seed
  const over = (): boolean =>
    stopped() ||
    next >= options.seed + options.seeds ||
    (options.minutes > 0 && performance.now() > end) ||
    (totals.failures.length > 0 && !options.keepGoing)

  const running = new Map<number, Seat>()
  /** Earlier seeds go on, so that the first failing seed is the same on every machine. */
  const abandonAfter = (failed: number): void => {
    for (const [seed, seat] of running) if (seed > failed && running.delete(seed)) seat.abandon()
  }

  const take = async (): Promise<void> => {
    const seat = newSeat()
    while (!over()) {
      const seed = next++
      running.set(seed, seat)
      const result = await seat.run({ ...options, seed })
      if (!running.delete(seed)) break
      totals.add(result)
      if (result.failure === null) continue
      if (!options.json) printFailure(result, options)
      if (!options.keepGoing) abandonAfter(seed)
    }
    seat.leave()
  }

  await Promise.all(Array.from({ length: Math.min(options.workers, options.seeds) }, take))
}

function printFailure(result: RunResult, options: Options): void {
  if (process.stderr.isTTY) process.stderr.write('\r\x1b[K')
  process.stdout.write(failureText(result, options))
}

function printTotals(totals: Totals, { seeds, minutes }: Options): void {
  const limitText = Number.isFinite(seeds) ? ` of ${seeds}` : ` (${minutes} minutes)`
  process.stderr.write(`\r\x1b[K${totals.seeds}${limitText} seeds, ${totals.failures.length} failed`)
}

function report(totals: Totals, { seed }: Options): string {
  const lacks = totals.missing.length === 0 ? '' : `never happened: ${totals.missing.join(', ')}\n`
  return `${totals.coverageTable()}\n${totals.excuseTable()}\nfrom seed ${seed}: ${totals.summary()}${lacks}${totals.ok ? 'sound' : 'NOT SOUND'}\n`
}
