/** A request without an answer may arrive until so long after it was sent. */
const LATE_MS = 30_000

/** `offset` null: it is deleted. `settledAt`: from then on it has had its effect, or never will. */
type Write = {
  readonly offset: number | null
  readonly sentAt: number
  settledAt: number
  isAcknowledged: boolean
}

/** What was committed for one group in one partition, by a client whose requests may get no answer. */
export class OffsetHistory {
  readonly #writes: Write[] = [{ offset: null, sentAt: -1, settledAt: -1, isAcknowledged: true }]

  /** Returns a function to call with the time of the acknowledgement. */
  sent(offset: number | null, sentAt: number): (now: number) => void {
    const write = { offset, sentAt, settledAt: sentAt + LATE_MS, isAcknowledged: false }
    this.#writes.push(write)
    return now => void Object.assign(write, { settledAt: now, isAcknowledged: true })
  }

  /** Returns every offset that the group may have had at some moment between two times. */
  possible(from: number, to: number): (number | null)[] {
    const isReplaced = ({ settledAt }: Write): boolean =>
      this.#writes.some(later => later.isAcknowledged && later.sentAt > settledAt && later.settledAt < from)
    return this.#writes.filter(write => write.sentAt <= to && !isReplaced(write)).map(({ offset }) => offset)
  }
}
