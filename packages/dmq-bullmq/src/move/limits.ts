// The global concurrency and rate limit of a queue. Each is copied only if DMQ has none.

import { RUNNING_MAX } from 'dmq-wire/rest/job-limits'
import type { Link } from '../link.ts'
import type { NotMovable } from '../types.ts'
import type { AnyQueue } from './any-queue.ts'

export type Limits = {
  readonly superseded: number
  readonly refused: readonly NotMovable[]
  copy(): Promise<void>
}

export async function limitsOf(from: AnyQueue, to: AnyQueue, link: Link): Promise<Limits> {
  const [{ concurrency = 0, max = 0, duration = 0 }, own, { settings }] = await Promise.all([
    from.getMeta(),
    to.getMeta(),
    link.describe(),
  ])
  const hasRate = max > 0 && duration > 0
  // An operator who has pinned the limits has also decided that there is none.
  const takesConcurrency = concurrency > 0 && !own.concurrency && !settings?.areLimitsPinned
  const takesRate = hasRate && !own.max
  const reason = `it is ${concurrency}, and DMQ's limit is ${RUNNING_MAX}`
  return {
    superseded:
      Number(concurrency > 0 && !takesConcurrency && own.concurrency !== concurrency) +
      Number(hasRate && !takesRate && (own.max !== max || own.duration !== duration)),
    refused:
      takesConcurrency && concurrency > RUNNING_MAX ? [{ kind: 'limit', id: 'concurrency', reason }] : [],
    async copy() {
      if (takesConcurrency) await to.setGlobalConcurrency(concurrency)
      if (takesRate) await to.setGlobalRateLimit(max, duration)
    },
  }
}
