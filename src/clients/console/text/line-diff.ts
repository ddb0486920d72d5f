export type DiffLine = { readonly change: 'same' | 'added' | 'removed'; readonly text: string }

/** Beyond this many pairs of lines, all between the first and the last change is shown as replaced. */
const CELLS_MAX = 4_000_000

/** Returns the lines of both texts in order, with as many as possible the same. */
export function lineDiff(before: string, after: string): DiffLine[] {
  const old = before.split('\n')
  const next = after.split('\n')
  let head = 0
  let tail = 0
  const shorter = Math.min(old.length, next.length)
  while (head < shorter && old[head] === next[head]) head++
  while (tail < shorter - head && old.at(-1 - tail) === next.at(-1 - tail)) tail++
  const left = old.slice(head, old.length - tail)
  const right = next.slice(head, next.length - tail)
  const as = (change: DiffLine['change'], lines: readonly string[]): DiffLine[] =>
    lines.map(text => ({ change, text }))
  const middle =
    left.length * right.length > CELLS_MAX
      ? [...as('removed', left), ...as('added', right)]
      : aligned(left, right)
  return [...as('same', old.slice(0, head)), ...middle, ...as('same', old.slice(old.length - tail))]
}

/** The longest common subsequence. */
function aligned(left: readonly string[], right: readonly string[]): DiffLine[] {
  const width = right.length + 1
  const common = new Uint16Array((left.length + 1) * width)
  const from = (i: number, j: number): number => common[i * width + j]!
  for (let i = left.length - 1; i >= 0; i--)
    for (let j = right.length - 1; j >= 0; j--)
      common[i * width + j] =
        left[i] === right[j] ? from(i + 1, j + 1) + 1 : Math.max(from(i + 1, j), from(i, j + 1))

  const lines: DiffLine[] = []
  for (let i = 0, j = 0; i < left.length || j < right.length; )
    if (left[i] === right[j]) {
      lines.push({ change: 'same', text: left[i++]! })
      j++
    } else if (j === right.length || (i < left.length && from(i + 1, j) >= from(i, j + 1)))
      lines.push({ change: 'removed', text: left[i++]! })
    else lines.push({ change: 'added', text: right[j++]! })
  return lines
}
