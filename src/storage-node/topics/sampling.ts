import type { ReadLine } from 'dmq-wire/rest/record-schemas'
import type { Clock } from '../../shared/io/clock.ts'

const WINDOW_MS = 1_000

/** Lets at most this many records a second pass. A line of progress says, once a second, how many were left out. */
export async function* sampled(
  all: AsyncIterable<readonly ReadLine[]>,
  perSecond: number,
  clock: Pick<Clock, 'monotonic'>,
): AsyncGenerator<readonly ReadLine[]> {
  let began = clock.monotonic()
  let passed = 0
  let leftOut = 0
  let told = 0
  let seen = 0
  for await (const lines of all) {
    const shown: ReadLine[] = []
    if (clock.monotonic() - began >= WINDOW_MS) {
      if (leftOut > told) shown.push({ state: 'reading', read: seen, leftOut })
      ;[began, passed, told] = [clock.monotonic(), 0, leftOut]
    }
    for (const line of lines) {
      if ('state' in line) seen = line.read
      if (!('offset' in line)) shown.push('state' in line ? { ...line, leftOut } : line)
      else if (passed++ < perSecond) shown.push(line)
      else leftOut += 1
      if ('offset' in line) seen += 1
    }
    if (shown.length > 0) yield shown
  }
}
