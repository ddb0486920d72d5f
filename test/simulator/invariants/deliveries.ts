import type { Truth } from '../copies/truth.ts'
import { excused } from '../excuses.ts'
import type { CommittedRecords } from './brokers-outcomes.ts'
import { outcomeOf } from './brokers-outcomes.ts'
import { violated } from './violation.ts'

/** A record as a worker or a share consumer has got it. All times are those of the world. */
export type Delivery = {
  readonly offset: number
  readonly value: string
  readonly count: number
  /** It was acquired between these times. */
  readonly askedAt: number
  readonly gotAt: number
  readonly holder: string
  /** Tells acquisitions apart. A repeat of a request gets the same one. */
  readonly lock: string
  /** Its lock lasts until then at least. That of a share session may end at any time. */
  heldUntil: number
}

type History = {
  readonly deliveries: Delivery[]
  isAccepted: boolean
  /** The locks of the attempts that have said that the job is done, whether that was heard or not. */
  readonly acceptingLocks: Set<string>
  /** Those of them that were told that their receipt is lost. */
  readonly refusedLocks: Set<string>
  /** From these times on: the job never comes again; it comes no earlier than `due`; it comes with a higher count. */
  finishedAt: number
  released: { readonly at: number; readonly due: number; readonly count: number } | null
  isRetried: boolean
}

export type DeliveryRules = {
  readonly deliveriesMax: number
  readonly isOrdered: boolean
  /** The clocks of any two storage nodes differ by this much at most, whenever they are read. */
  readonly skewMs: number
}

/** Returns how many dead letters there are with each value. */
export function lettersIn(truth: Truth, topic: string): ReadonlyMap<string, number> {
  const counts = new Map<string, number>()
  for (const { record } of truth.placesOf(topic).flatMap(place => truth.committed(place)))
    counts.set(record.value, (counts.get(record.value) ?? 0) + 1)
  return counts
}

/** Judges how a queue or a share group hands out one partition, by what its workers were told, and by the records that were really committed. */
export class DeliveryInvariants {
  readonly #name: string
  readonly #rules: DeliveryRules
  readonly #committed: () => CommittedRecords
  #jobs = new Map<number, History>()
  /** Deliveries that were asked for before this time may be from before a reset. */
  #since = 0
  /** The offsets before this one need not be delivered. */
  #from = 0

  constructor(name: string, rules: DeliveryRules, committed: () => CommittedRecords) {
    this.#name = name
    this.#rules = rules
    this.#committed = committed
  }

  #of(offset: number): History {
    const none = {
      isAccepted: false,
      finishedAt: Number.POSITIVE_INFINITY,
      released: null,
      isRetried: false,
    }
    if (!this.#jobs.has(offset))
      this.#jobs.set(offset, { ...none, deliveries: [], acceptingLocks: new Set(), refusedLocks: new Set() })
    return this.#jobs.get(offset)!
  }

  #nameOf(offset: number): string {
    return `${this.#name}, offset ${offset}`
  }

  #wrong(invariant: string, offset: number, text: string): never {
    return violated(invariant, `${this.#nameOf(offset)}: ${text}`)
  }

  /** Returns whether the job has waited for a backoff. */
  delivered(delivery: Delivery): boolean {
    const { offset, value, count, askedAt, gotAt } = delivery
    const committed = this.#committed()
    const record = committed[offset]?.record
    if (record === undefined || record.ends !== undefined || record.value !== value)
      this.#wrong(
        'Q3',
        offset,
        `${JSON.stringify(value)} is delivered, and ${JSON.stringify(record)} is committed`,
      )
    if (outcomeOf(committed, offset) !== 'committed')
      this.#wrong('Q3', offset, `it is delivered, and its transaction is ${outcomeOf(committed, offset)}`)
    if (count < 1 || count > this.#rules.deliveriesMax)
      this.#wrong('Q5', offset, `delivery ${count} of at most ${this.#rules.deliveriesMax}`)
    if (askedAt < this.#since) return false

    const job = this.#of(offset)
    this.#checkLocks(delivery, record.key)
    job.deliveries.push(delivery)
    const returns = (invariant: string, text: string): void => {
      if (!excused('retried-job-returns', job.isRetried, this.#nameOf(offset)))
        this.#wrong(invariant, offset, text)
    }
    if (askedAt > job.finishedAt) returns('Q1', `it comes again after it was finished at ${job.finishedAt}`)
    const { released } = job
    if (released === null || askedAt <= released.at) return false
    if (gotAt < released.due)
      returns('Q4', `it comes at ${gotAt}, and its backoff lasts until ${released.due}`)
    if (count <= released.count)
      returns('Q5', `it comes as delivery ${count} after delivery ${released.count} has failed`)
    return !job.isRetried && released.due > released.at
  }

  #checkLocks(delivery: Delivery, key: string): void {
    const { offset, askedAt, gotAt, lock, heldUntil } = delivery
    const committed = this.#committed()
    const isOrdered = this.#rules.isOrdered && key !== ''
    const related = isOrdered
      ? [...this.#jobs].filter(([other]) => committed[other]!.record.key === key)
      : [[offset, this.#of(offset)] as const]
    for (const [other, { deliveries }] of related)
      for (const earlier of deliveries) {
        if (other === offset && earlier.lock === lock) continue
        if (gotAt < earlier.heldUntil && (askedAt > earlier.gotAt || gotAt < heldUntil))
          this.#wrong(
            'Q2',
            offset,
            `it is delivered at ${gotAt}, while offset ${other} is locked until ${earlier.heldUntil}`,
          )
        if (
          other > offset &&
          askedAt > earlier.gotAt &&
          !excused('retried-out-of-order', this.#of(offset).isRetried, this.#nameOf(offset))
        )
          this.#wrong('Q2', offset, `it is delivered after offset ${other}, which has the same key`)
      }
  }

  /** The lock of a job lasts for so long from a time at which it was not set yet. */
  lockEnd(since: number, lockMs: number): number {
    return since + lockMs - this.#rules.skewMs
  }

  /** A worker is about to end its attempt. */
  ending(delivery: Delivery, isAccepting: boolean): void {
    const job = this.#of(delivery.offset)
    for (const same of [delivery, ...job.deliveries.filter(({ lock }) => lock === delivery.lock)])
      same.heldUntil = Number.NEGATIVE_INFINITY
    if (isAccepting) job.acceptingLocks.add(delivery.lock)
  }

  /** An acceptance was told that its receipt is lost. The repeat of one that has taken effect would have been confirmed. */
  refused({ offset, lock }: Delivery): void {
    this.#of(offset).refusedLocks.add(lock)
  }

  #mayBeAccepted(offset: number): boolean {
    const { acceptingLocks, refusedLocks } = this.#of(offset)
    return !acceptingLocks.isSubsetOf(refusedLocks)
  }

  /** A worker is about to give back all that it holds. */
  left(worker: string): void {
    for (const { deliveries } of this.#jobs.values())
      for (const delivery of deliveries)
        if (delivery.holder === worker) delivery.heldUntil = Number.NEGATIVE_INFINITY
  }

  /** An accept or a reject was confirmed. */
  finished({ offset, askedAt }: Delivery, now: number, isAccept = false): void {
    const job = this.#of(offset)
    if (askedAt < this.#since) return
    job.finishedAt = Math.min(job.finishedAt, now)
    job.isAccepted ||= isAccept
  }

  checkAcceptedAreNotDead(hasLetter: (value: string) => boolean): void {
    for (const [offset, { isAccepted, isRetried }] of this.#jobs) {
      if (!isAccepted) continue
      const { value } = this.#committed()[offset]!.record
      if (hasLetter(value) && !excused('accepted-after-retry', isRetried, value))
        this.#wrong('Q8', offset, 'its acceptance was confirmed, and it has a dead letter')
    }
  }

  /** A release was confirmed, and is known to have come before the end of its lock. */
  released({ offset, askedAt, count }: Delivery, sentAt: number, delayMs: number, now: number): void {
    if (askedAt >= this.#since)
      this.#of(offset).released = { at: now, due: sentAt + delayMs - this.#rules.skewMs, count }
  }

  /** A worker that holds a lock was told that it has lost it. */
  lost({ offset, lock }: Delivery, heldUntil: number, now: number, isRepeatable = false): void {
    if (now < heldUntil && !excused('repeated-end-lost', isRepeatable, lock))
      this.#wrong('Q2', offset, `its receipt is lost at ${now}, and its lock lasts until ${heldUntil}`)
  }

  /** True if no other attempt can have finished the job. Only then does the confirmation to a share consumer prove that it had its lock. */
  isAlone({ offset, lock }: Delivery): boolean {
    return this.#of(offset).acceptingLocks.isSubsetOf(new Set([lock]))
  }

  isRetried(offset: number): boolean {
    return this.#of(offset).isRetried
  }

  /** The dead job may come again, whatever was confirmed before. */
  retrying(offset: number): void {
    const job = this.#of(offset)
    job.isRetried = true
    job.finishedAt = Number.POSITIVE_INFINITY
    job.released = null
  }

  hasRunSince(offset: number, time: number): boolean {
    return this.#of(offset).deliveries.some(({ gotAt }) => gotAt > time)
  }

  resetting(): void {
    this.#since = Number.POSITIVE_INFINITY
    this.#jobs = new Map()
  }

  /** `from`: the offsets before it are passed over, or were deleted before the group went back to them. */
  reset(from: number, now: number): void {
    this.#since = now
    this.#from = from
  }

  /** Returns the offsets that were neither accepted, nor have a letter. */
  unfinished(hasLetter: (value: string) => boolean): number[] {
    return this.#withoutLetter(hasLetter).filter(offset => !this.#mayBeAccepted(offset))
  }

  /** For the end, when no confirmation can come any more. */
  excuseDoubts(hasLetter: (value: string) => boolean): void {
    for (const offset of this.#withoutLetter(hasLetter)) {
      const isUnconfirmed = this.#of(offset).finishedAt === Number.POSITIVE_INFINITY
      excused('accept-in-doubt', isUnconfirmed && this.#mayBeAccepted(offset), this.#nameOf(offset))
    }
  }

  #withoutLetter(hasLetter: (value: string) => boolean): number[] {
    const committed = this.#committed()
    return committed.flatMap(({ record }, offset) => {
      const isJob =
        offset >= this.#from && record.ends === undefined && outcomeOf(committed, offset) === 'committed'
      return isJob && !hasLetter(record.value) ? offset : []
    })
  }
}
