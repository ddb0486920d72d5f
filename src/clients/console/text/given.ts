/** False for a value of a query that is left out. The empty key is a key like any other. */
export function isGiven([name, value]: readonly [string, unknown]): boolean {
  return value != null && value !== false && (value !== '' || name === 'key')
}
