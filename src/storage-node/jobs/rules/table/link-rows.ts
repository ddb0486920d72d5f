// The rows of the links of flows. They tell the family, state and index of a link without a read.

import type { ChildState, Link } from '../family.ts'
import { CHILD_STATES } from '../family.ts'
import type { Placing, Row, StatusTable } from './status-table.ts'
import { hasMark, MARKS, sequenceOf, turnOf } from './turn.ts'

const LINK_STATES = [...CHILD_STATES, 'leaving'] as const

const SORT_KEYS = 8

/** So the links of one parent and state lie together, in the order of their indexes. */
function linkSortKey(family: number, state: Link['state']): number {
  return SORT_KEYS * family + LINK_STATES.indexOf(state)
}

export function familyOf({ sortKey }: Row): number {
  return Math.floor(sortKey / SORT_KEYS)
}

export function isLeaving({ sortKey }: Row): boolean {
  return LINK_STATES[sortKey % SORT_KEYS] === 'leaving'
}

/** True if its child is to hear of it from each leader. */
export function isLive({ sortKey, turn }: Row): boolean {
  const state = LINK_STATES[sortKey % SORT_KEYS]
  return state === 'open' || state === 'leaving' || hasMark(turn, MARKS.hasOrder)
}

/** Returns up to `limit` links of a parent in these states, from an index on and in the order of their indexes. */
export function linkRowsOf(
  table: StatusTable,
  family: number,
  states: readonly Link['state'][],
  from: number,
  limit: number,
): Row[] {
  const rows = states.flatMap(state => {
    const sortKey = linkSortKey(family, state)
    const first = table.countBefore('links', { sortKey, sequence: from })
    return table.slice('links', first, Math.min(first + limit, table.countUpTo('links', sortKey)))
  })
  return rows.sort((a, b) => linkIndexOf(a) - linkIndexOf(b)).slice(0, limit)
}

/** Counts the links of a parent by their states. */
export function countLinks(table: StatusTable, family: number): Record<ChildState, number> {
  const count = (state: ChildState): number =>
    linkRowsOf(table, family, [state], 0, Number.POSITIVE_INFINITY).filter(
      row => !isPendingChild(table, family, linkIndexOf(row)),
    ).length
  return {
    open: count('open'),
    completed: count('completed'),
    ignored: count('ignored'),
    failed: count('failed'),
  }
}

/** True if the link is stored ahead of the commit that gives it to its parent.  */
export function isPendingChild(table: StatusTable, family: number, index: number): boolean {
  const count = table.count('unborn')
  return (
    count > 0 &&
    table
      .slice('unborn', 0, count)
      .map(pendingChildOf)
      .some(one => one.family === family && index >= one.from && index < one.end)
  )
}

/** `queueHash`: of the child's queue. */
export function placingOfLink({ family, state, index, order }: Link, queueHash: number): Placing {
  const turn = turnOf(index, order === undefined ? 0 : MARKS.hasOrder)
  return { list: 'links', sortKey: linkSortKey(family, state), turn, keyHash: queueHash }
}

export function linkIndexOf({ turn }: Row): number {
  return sequenceOf(turn)
}

/** Returns the index of the link with this rank among those of a parent in one state; undefined: it has fewer. */
export function linkIndexAt(
  table: StatusTable,
  family: number,
  state: ChildState,
  rank: number,
): number | undefined {
  const sortKey = linkSortKey(family, state)
  const at = table.countUpTo('links', sortKey - 1) + rank
  const [row] = table.slice('links', at, at + 1)
  return row?.sortKey === sortKey ? linkIndexOf(row) : undefined
}

/** The links of a family that are stored ahead of their parent, with the indexes from `from` up to `end`. */
export type PendingChild = { readonly family: number; readonly from: number; readonly end: number }

export function placingOfPendingChild({ family, from, end }: PendingChild): Placing {
  return { list: 'unborn', sortKey: family, turn: turnOf(from), keyHash: end }
}

export function pendingChildOf({ sortKey, turn, keyHash }: Row): PendingChild {
  return { family: sortKey, from: sequenceOf(turn), end: keyHash! }
}

export function pendingChildRowsOf(
  table: StatusTable,
  { family, from, end }: PendingChild,
  limit = end - from,
): Row[] {
  return linkRowsOf(table, family, ['open'], from, limit).filter(row => linkIndexOf(row) < end)
}
