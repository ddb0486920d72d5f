/**
 * Binary search: returns the first position for which `isBefore` is false, or `count` if there is none. `isBefore` must be
 * false for all later positions too.
 */
export function lowerBound(count: number, isBefore: (position: number) => boolean): number {
  let low = 0
  let high = count
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isBefore(middle)) low = middle + 1
    else high = middle
  }
  return low
}
