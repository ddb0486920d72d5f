/** Returns the position of a record as all commands and pages write it, and take it: `0:17`. */
export function positionText({
  partition,
  offset,
}: {
  readonly partition: number | null
  readonly offset: number | null
}): string {
  return `${partition}:${offset}`
}
