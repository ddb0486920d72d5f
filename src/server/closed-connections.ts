import { counted } from 'dmq-wire/base/counted'
import type { Exposition } from '../shared/base/exposition.ts'
import type { Clock } from '../shared/io/clock.ts'
import { CLOSING_REASONS, type OnClosing } from '../shared/io/closing.ts'
import type { Log } from './log/logger.ts'

/** A client that is wrong tries again at once, for ever. So each reason gets one line in this time. */
const QUIET_MS = 10_000

/** Returns a function that counts the connections that this node closes, and says in the log who it was and why. */
export function watchClosings(log: Log, clock: Pick<Clock, 'monotonic'>, scrape: Exposition): OnClosing {
  const reasons = new Map(
    CLOSING_REASONS.map(reason => [reason, { count: 0, told: 0, toldAt: Number.NEGATIVE_INFINITY }]),
  )
  scrape.counters(
    {
      name: 'dmq_connections_closed_total',
      help: 'Connections of clients that this node has closed. The log says whose.',
      labels: ['reason'],
    },
    tell => {
      for (const [reason, { count }] of reasons) tell(count, { reason })
    },
  )

  return ({ reason, text }, host) => {
    const seen = reasons.get(reason)!
    seen.count += 1
    if (clock.monotonic() - seen.toldAt < QUIET_MS) return
    const others = seen.count - seen.told - 1
    const more =
      others === 0
        ? ''
        : ` (and ${counted(others, 'other connection')} for this reason since the last such line)`
    log(
      reason === 'idle' ? 'info' : 'warn',
      'connection.closed',
      `closed the connection of ${host}: ${text}${more}`,
      {
        host,
        reason,
        others,
      },
    )
    seen.told = seen.count
    seen.toldAt = clock.monotonic()
  }
}
