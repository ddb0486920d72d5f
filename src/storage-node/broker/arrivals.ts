/** Marks are at least this far apart, and there are at most so many. */
const APART_MS = 1_000
const MARKS_MAX = 32

/**
 * Knows roughly when the records of a partition came, by this node's clock: their timestamps are whatever clients wrote.
 * It never takes a record for older than it is.
 */
export class Arrivals {
  /** All records before `end` were here at `time`. Oldest first. */
  readonly #marks: { end: number; time: number }[] = []

  /** Notes that the log has grown to this end. */
  note(end: number, now: number): void {
    const marks = this.#marks
    const before = marks.at(-2)
    if (before !== undefined && now - before.time < APART_MS) marks.pop()
    marks.push({ end, time: now })
    if (marks.length > MARKS_MAX) marks.splice(this.#leastTelling(now), 1)
  }

  /** Returns the time for which the record at an offset has been here at least. */
  ageOf(offset: number, now: number): number {
    return now - (this.#marks.find(({ end }) => end > offset)?.time ?? now)
  }

  /** Returns the mark without which ages are wrong by the smallest share. The first and the last one stay. */
  #leastTelling(now: number): number {
    const marks = this.#marks
    const loss = (i: number): number =>
      (marks[i + 1]!.time - marks[i - 1]!.time) / (now - marks[i - 1]!.time + 1)
    let best = 1
    for (let i = 2; i < marks.length - 1; i++) if (loss(i) < loss(best)) best = i
    return best
  }
}
