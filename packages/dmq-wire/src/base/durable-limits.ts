// The limits of steps, signals and published events. They stand apart from the schemas, so that a worker loads no schema library.

const KIB = 1024

export const DURABLE_LIMITS = {
  /** Of a step or a signal, in characters. */
  nameLength: 200,
  /** Of one job. Its sleeps and waits count too. */
  steps: { count: 1_000, bytesEach: 256 * KIB, bytes: 2_048 * KIB },
  /** Those with one name that are kept for one job or key. */
  signals: { count: 100, bytesEach: 64 * KIB, bytes: 256 * KIB },
  /** Of one run of a handler. They are stored in one write with its completion. */
  events: { count: 1_000, bytesEach: 512 * KIB, bytes: 512 * KIB },
} as const

/** For so long a signal waits for a job that does not exist yet, unless its sender says otherwise. */
export const SIGNAL_KEEP_MS = 7 * 86_400_000

export type Usage = { readonly count: number; readonly bytes: number }

const OWNERS = { steps: 'a job', signals: 'a job or key that has not taken them', events: 'a job' } as const
const ONE = { steps: 'the result of the step', signals: 'the signal', events: 'the event' } as const

/** Returns why one more of so many bytes passes a limit; null: it does not. */
export function limitFault(what: keyof typeof OWNERS, used: Usage, bytes: number): string | null {
  const limit = DURABLE_LIMITS[what]
  const advice = 'Store large data elsewhere, and pass its address'
  if (bytes > limit.bytesEach)
    return `${ONE[what]} has ${bytes} bytes; the limit is ${limit.bytesEach}. ${advice}`
  if (used.count >= limit.count)
    return `${OWNERS[what]} can have ${limit.count} ${what}, and this would be one more`
  const sum = used.bytes + bytes
  return sum > limit.bytes
    ? `the ${what} of ${OWNERS[what]} can have ${limit.bytes} bytes, and would have ${sum}. ${advice}`
    : null
}
