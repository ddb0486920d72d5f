// The links, or the reports, of which one queue has yet to hear. They are named by the first halves of the ids of their rows.

import type { Left } from '../../../shared/protocol/peers/flow-messages.ts'

export type DueRow = {
  /** True: its child is thought to be missing. */
  readonly withJobs: boolean
  /** Of a link. 0: it is a report. */
  readonly family: number
  /** True: the parent of its link is gone. */
  readonly isLeaving: boolean
  /** Of its row, when that became due. */
  readonly offset: number
  /** Set once its receiver has put it off: what that has said of its child, or of the descendants of that. */
  readonly left?: Left | undefined
  /** Set if its child is there: the family of that child, whose links are still due. Only a question about those is sent. */
  readonly below?: number | undefined
}

/** `count` includes the descendants that its receiver has told of. `faults`: by row. */
export type DueFamily = {
  rows: number
  count: number
  leaving: number
  lastOffset: number
  readonly faults: Map<number, Left>
}

export class DueRows {
  /** Each in the order in which they are sent. */
  readonly fresh = new Map<number, DueRow>()
  readonly putOff = new Map<number, DueRow>()
  readonly families = new Map<number, DueFamily>()

  get size(): number {
    return this.fresh.size + this.putOff.size
  }

  get(high: number): DueRow | undefined {
    return this.fresh.get(high) ?? this.putOff.get(high)
  }

  set(high: number, row: DueRow): void {
    const { left } = row
    this.delete(high)
    ;(left === undefined ? this.fresh : this.putOff).set(high, row)
    const family = this.families.getOrInsertComputed(row.family, newFamily)
    family.lastOffset = Math.max(family.lastOffset, row.offset)
    if (left?.fault !== undefined) family.faults.set(high, left)
    count(family, row, 1)
  }

  delete(high: number): void {
    const row = this.get(high)
    if (row === undefined) return
    ;(row.left === undefined ? this.fresh : this.putOff).delete(high)
    const family = this.families.get(row.family)!
    family.faults.delete(high)
    count(family, row, -1)
    if (family.rows === 0) this.families.delete(row.family)
  }

  leftOf(number: number): Left | null {
    const family = this.families.get(number)
    return family === undefined ? null : { ...family.faults.values().next().value, count: family.count }
  }

  leftAmong(highs: readonly number[]): Left | null {
    const rows = highs.flatMap(high => this.get(high) ?? [])
    return rows.length === 0 ? null : { ...rows.find(({ left }) => left?.fault)?.left, count: rows.length }
  }

  /** Yields those whose rows have become due between two offsets of the log. */
  *between(from: number, end: number): Generator<number> {
    for (const rows of [this.fresh, this.putOff])
      for (const [high, { offset }] of rows) if (offset >= from && offset < end) yield high
  }

  clear(): void {
    for (const all of [this.fresh, this.putOff, this.families]) all.clear()
  }
}

function newFamily(): DueFamily {
  return { rows: 0, count: 0, leaving: 0, lastOffset: 0, faults: new Map() }
}

function count(family: DueFamily, { left, isLeaving }: DueRow, sign: 1 | -1): void {
  family.rows += sign
  family.count += sign * (left?.count ?? 1)
  family.leaving += sign * Number(isLeaving)
}
