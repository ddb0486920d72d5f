import { excused } from '../excuses.ts'
import { violated } from './violation.ts'

export type LimitRules = {
  readonly perSecond: number
  readonly burst: number
  readonly runningMax: number
  readonly runningPerKey: number
  readonly skewMs: number
}

/** An attempt that is known to have had its lock from one time until another. An empty key is none. */
export type Held = { readonly name: string; readonly key: string; readonly from: number; readonly to: number }

/** Clocks that are set back and forth give a rate a fresh burst each time. */
const STEADY_SKEW_MS = 10

export function limitConfigOf(rules: Omit<LimitRules, 'skewMs'>): Record<string, string> {
  return {
    'dmq.share.rate': `${rules.perSecond}/s`,
    'dmq.share.rate.burst': `${rules.burst}`,
    'dmq.share.max.running': `${rules.runningMax}`,
    'dmq.share.max.running.per.key': `${rules.runningPerKey}`,
  }
}

/** Judges the rate of a queue or a share group, and how many of its jobs run together. All times are those of the world. */
export class LimitInvariants {
  readonly #rules: LimitRules
  readonly #askedAt: number[] = []
  readonly #held: Held[] = []

  constructor(rules: LimitRules) {
    this.#rules = rules
  }

  /** All attempts that were asked for since a time were acquired between then and now. */
  began(askedAt: number, now: number): void {
    const { perSecond, burst, skewMs } = this.#rules
    this.#askedAt.push(askedAt)
    const times = this.#askedAt.slice(-200).sort((a, b) => b - a)
    const i = times.findIndex((since, i) => i + 1 > burst + (perSecond * (now - since + 2 * skewMs)) / 1_000)
    if (i >= 0 && !excused('rate-by-jumping-clock', skewMs > STEADY_SKEW_MS))
      violated('Q12', `${i + 1} jobs have begun within ${now - times[i]!} ms`)
  }

  /** Returns whether a limit was reached meanwhile. */
  held(attempt: Held): boolean {
    const { runningMax, runningPerKey } = this.#rules
    this.#held.push(attempt)
    const beside = this.#held.filter(({ from, to }) => from < attempt.to && to > attempt.from)
    let isReached = false
    // The most run together at a moment at which one begins.
    for (const { from: at, key } of beside) {
      const running = beside.filter(({ from, to }) => from <= at && at < to)
      const ofKey = running.filter(other => key !== '' && other.key === key)
      if (running.length > runningMax || ofKey.length > runningPerKey)
        violated('Q12', `${running.map(one => `${one.name} (${one.key})`)} run together at ${at}`)
      isReached ||= running.length === runningMax || ofKey.length === runningPerKey
    }
    return isReached
  }
}
