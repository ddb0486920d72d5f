const NAMED_MAX = 20

/** Returns lines as one, and counts those that would make it too long to read. */
export function listed(lines: readonly string[]): string {
  const more = lines.length > NAMED_MAX ? `; and ${lines.length - NAMED_MAX} more` : ''
  return `${lines.slice(0, NAMED_MAX).join('; ')}${more}`
}
