import { diffArrays } from 'diff'

export type DiffLine = { readonly change: 'same' | 'added' | 'removed'; readonly text: string }

/** The search takes time with the square of the changed lines. Beyond this number, the whole text is shown as replaced. */
const CHANGES_MAX = 2_000

/** Returns the lines of both texts in order, with as many as possible the same. */
export function lineDiff(before: string, after: string): DiffLine[] {
  const old = before.split('\n')
  const next = after.split('\n')
  const parts = diffArrays(old, next, { maxEditLength: CHANGES_MAX }) ?? [
    { added: false, removed: true, value: old },
    { added: true, removed: false, value: next },
  ]
  return parts.flatMap(({ added, removed, value }) =>
    value.map((text): DiffLine => ({ change: added ? 'added' : removed ? 'removed' : 'same', text })),
  )
}
