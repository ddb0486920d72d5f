import type { StoredRecord } from '../brokers/stored-log.ts'
import { excused } from '../excuses.ts'
import { HELD_MS, keyHashOf, type Status } from '../job-internals.ts'
import type { CommittedRecords } from './brokers-outcomes.ts'
import { violated } from './violation.ts'

/** `rated` is the key with a rate, and `held` that which is paused and held. The others have only the queue's limits. */
export type KeyPlan = {
  readonly keys: readonly string[]
  readonly rated: string
  readonly held: string
  readonly intervalMs: number
  readonly runningMax: number
  readonly jobsMax: number
}

/** Judges the choices of a fair queue by what its schedule has committed. */
export class KeyInvariants {
  choices = 0
  readonly #plan: KeyPlan
  readonly #names: ReadonlyMap<number | undefined, string>
  /** The unfinished ones. */
  readonly #jobs = new Map<string, Status>()
  /** By a key that waits and runs nothing: the slot time of the attempts that each other key has begun and ended since. */
  readonly #passedOver = new Map<string, { readonly since: number; readonly slotMs: Map<string, number> }>()
  /** By key: the time of its last attempts. A key may have to wait until the others have had as much. */
  readonly #lastMs = new Map<string, number[]>()
  /** When the children of other queues were sent, and under which leader of this one. */
  readonly #sent = new Map<string, { readonly at: number; readonly epoch: number }>()
  /** Those of them for which no room was held all the way. */
  readonly #withoutRoom = new Set<string>()
  #now = 0
  #heldUntil = 0
  #lastRated = { at: 0, epoch: -1 }
  #epoch = -1
  #seen = 0

  constructor(plan: KeyPlan) {
    this.#plan = plan
    this.#names = new Map(plan.keys.map(key => [keyHashOf(key), key]))
  }

  get unfinished(): number {
    return this.#jobs.size
  }

  sendingChild(id: string, now: number): void {
    this.#sent.set(id, { at: now, epoch: this.#epoch })
  }

  read(committed: CommittedRecords, now: number): void {
    this.#now = now
    for (; this.#seen < committed.length; this.#seen++) this.#follow(committed[this.#seen]!.record)
  }

  #follow({ key, value, epoch }: StoredRecord): void {
    if (epoch !== this.#epoch) this.#passedOver.clear()
    this.#epoch = epoch
    const kind = /dmq-tracked:(.)/.exec(key)?.[1]
    if (kind === 'H')
      this.#heldUntil = value === '' ? 0 : (JSON.parse(value).until ?? Number.POSITIVE_INFINITY)
    if (kind !== 'S' || value === '') return
    const status: Status = JSON.parse(value)
    const before = this.#jobs.get(status.id)
    const name = this.#names.get(status.keyHash)!
    if (status.list === 'active' && before?.list !== 'active') this.#began(status, name)
    if (status.list !== 'active' && before?.list === 'active') this.#ended(before, status, name)
    if (status.list === 'completed' || status.list === 'failed') this.#jobs.delete(status.id)
    else this.#jobs.set(status.id, status)
    if (before === undefined) this.#added(status, name)
  }

  #ended({ startedAt = 0, claim }: Status, { ended }: Status, key: string): void {
    // No status tells when a lock has expired.
    const ms = ended?.lock === claim!.lock ? Math.max(0, ended.at - startedAt) : Number.POSITIVE_INFINITY
    this.#lastMs.set(key, [...(this.#lastMs.get(key) ?? []).slice(-2 * this.#plan.runningMax), ms])
    for (const { since, slotMs } of this.#passedOver.values())
      if (startedAt > since && Number.isFinite(ms)) slotMs.set(key, (slotMs.get(key) ?? 0) + ms)
  }

  #added({ id }: Status, key: string): void {
    const sent = this.#sent.get(id)
    if (sent !== undefined && (sent.epoch !== this.#epoch || this.#now >= sent.at + HELD_MS))
      this.#withoutRoom.add(id)
    const { jobsMax } = this.#plan
    const jobs = this.#of(key)
    const { length } = jobs.filter(job => !this.#withoutRoom.has(job.id))
    if (jobs.length > jobsMax && !excused('room-not-held', length <= jobsMax, id))
      violated('Q26', `with ${id} the key ${key} has ${length} unfinished jobs`)
  }

  #of(key: string, ...lists: Status['list'][]): Status[] {
    const isMeant = (job: Status): boolean =>
      this.#names.get(job.keyHash) === key && (lists.length === 0 || lists.includes(job.list))
    return [...this.#jobs.values().filter(isMeant)]
  }

  #began({ id, priority, startedAt: at = 0 }: Status, key: string): void {
    const { keys, rated, held, intervalMs, runningMax } = this.#plan
    const running = this.#of(key, 'active').length
    if (running >= runningMax) violated('Q26', `${id} begins beside ${running} other jobs of the key ${key}`)
    if (key === held && at < this.#heldUntil)
      violated('Q26', `${id} begins at ${at}, and its key is held until ${this.#heldUntil}`)
    if (key === rated) {
      const gapMs = at - this.#lastRated.at
      const isByOtherClock = gapMs < 0 || (this.#epoch !== this.#lastRated.epoch && gapMs >= intervalMs / 4)
      if (gapMs < intervalMs - 1 && !excused('key-rate-by-other-clock', isByOtherClock, id))
        violated('Q26', `${id} begins ${gapMs} ms after the last job of its key`)
      this.#lastRated = { at, epoch: this.#epoch }
    }

    this.#passedOver.delete(key)
    for (const other of keys.filter(one => ![key, rated, held].includes(one))) {
      const waiting = this.#of(other, 'ready', 'prioritized')
      const others = this.#of(other, 'active').length
      if (waiting.length === 0 || others >= runningMax) continue
      const hasExpiredLock = waiting.some(({ claim }) => claim !== undefined)
      const urgent = Math.min(...waiting.map(job => job.priority))
      if (urgent < priority && !excused('expired-lock-passed-over', hasExpiredLock, id))
        violated(
          'Q27',
          `${id} begins beside ${running} of its key, while ${other} runs ${others} and waits with priority ${urgent}`,
        )
      if (hasExpiredLock || urgent !== priority || others > 0) {
        this.#passedOver.delete(other)
        continue
      }
      this.choices += 1
      const passed = this.#passedOver.get(other) ?? { since: at, slotMs: new Map<string, number>() }
      this.#passedOver.set(other, passed)
      this.#judgeShare(id, key, other, passed.slotMs.get(key) ?? 0)
    }
  }

  /** A key can be ahead by its last attempts, and by what is expected of those that the other key runs. */
  #judgeShare(id: string, key: string, other: string, slotMs: number): void {
    const longestMs = Math.max(1, ...[...this.#lastMs.values()].flat())
    if (slotMs > (3 * this.#plan.runningMax + 1) * longestMs) {
      violated(
        'Q27',
        `${id} begins, and its key ${key} has had ${slotMs} ms in slots while ${other} has waited`,
      )
    }
  }
}
