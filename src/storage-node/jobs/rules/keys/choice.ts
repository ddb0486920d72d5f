import { Heap } from '../../../../shared/base/heap.ts'
import { afterDelivery } from '../../../attempts/rate-limit.ts'
import type { Row } from '../table/status-table.ts'
import { sequenceOf } from '../table/turn.ts'
import type { KeyLanes, Lane } from './key-lanes.ts'
import type { LaneState, Standing } from './lane.ts'
import { goesBefore, rateOf, stopOf } from './lane.ts'
import { aheadOf, countStart, countUpTo, isCounted } from './slot-time.ts'

/** A lane as it would be after the jobs that are chosen so far. */
type Draft = Standing & { -readonly [Name in keyof LaneState]: LaneState[Name] } & {
  row: Row
  taken: number
  /** In the heap of the lanes, if its children there have not been looked at; else -1. */
  place: number
}

/** `allowedAtUs`: the state of its key's rate once it has begun; 0: that has none. */
export type Chosen = { readonly row: Row; readonly allowedAtUs: number }

/**
 * Chooses the jobs that begin next, one after another. No lane may change meanwhile. It looks only at the top of
 * their heap, so a choice takes the same time behind any backlog.
 */
export class Choice {
  readonly #lanes: KeyLanes
  readonly #now: number

  readonly #drafts: Heap<Draft>
  readonly #passed: Draft[] = []

  constructor(lanes: KeyLanes, now: number) {
    const { isFair } = lanes.rules
    this.#lanes = lanes
    this.#now = now
    lanes.countFirst(now)
    this.#drafts = new Heap<Draft>([], (a, b) => goesBefore(a, b, isFair))
    this.#lookAt(0)
  }

  #lookAt(place: number): void {
    const lane: Lane | undefined = this.#lanes.open.all[place]
    if (lane === undefined) return
    this.#drafts.add({
      keyHash: lane.keyHash,
      priority: lane.priority,
      sequence: lane.sequence,
      running: lane.running,
      retrying: lane.retrying,
      suspended: lane.suspended,
      holders: lane.holders,
      weight: lane.weight,
      used: lane.used,
      countedAt: lane.countedAt,
      aheadMs: lane.aheadMs,
      heldUntil: lane.heldUntil,
      allowedAtUs: lane.allowedAtUs,
      own: lane.own,
      row: this.#lanes.table.ofKey(lane.keyHash, 0)!,
      taken: 0,
      place,
    })
  }

  /** Undefined: no job may begin. */
  get next(): Row | undefined {
    const drafts = this.#drafts
    while (this.#lanes.rules.isFair && drafts.size > 0 && !isCounted(drafts.first, this.#now)) {
      const draft = this.#pop()
      countUpTo(draft, this.#now)
      drafts.add(draft)
    }
    return drafts.size === 0 ? undefined : drafts.first.row
  }

  #pop(): Draft {
    const draft = this.#drafts.first
    this.#drafts.removeFirst()
    if (draft.place < 0) return draft
    this.#lookAt(2 * draft.place + 1)
    this.#lookAt(2 * draft.place + 2)
    draft.place = -1
    return draft
  }

  /** Counts the next job as begun. */
  take(): Chosen {
    const { rules, table } = this.#lanes
    const draft = this.#pop()
    const { row } = draft
    const rate = rateOf(rules, draft)
    draft.allowedAtUs = rate === null ? 0 : afterDelivery(rate, draft.allowedAtUs, this.#now)
    countUpTo(draft, this.#now)
    countStart(draft)
    draft.running += 1
    draft.aheadMs = aheadOf(this.#lanes.meanMs, this.#lanes.get(draft.keyHash)!.ownMeanMs)
    const next =
      stopOf(rules, draft, this.#now) === null ? table.ofKey(draft.keyHash, ++draft.taken) : undefined
    if (next !== undefined) {
      if (next.sortKey !== draft.priority) draft.used = this.#lanes.contests.get(next.sortKey)?.time ?? 0
      draft.row = next
      draft.priority = next.sortKey
      draft.sequence = sequenceOf(next.turn)
      this.#drafts.add(draft)
    }
    return { row, allowedAtUs: draft.allowedAtUs }
  }

  /** Leaves the next job, and so all of its key, to the next worker. */
  pass(): void {
    this.#passed.push(this.#pop())
  }

  nextWorker(): void {
    for (const draft of this.#passed.splice(0)) this.#drafts.add(draft)
  }
}
