import { InvalidArgumentError } from 'commander'

/** Reads `key=value`. An empty value is refused, since a shell makes one of a variable that is not set. */
export function configEntry(text: string, before: Record<string, string> = {}): Record<string, string> {
  const [, key, value] = /^([^=]+)=(.*)$/.exec(text) ?? []
  if (key === undefined || value === undefined)
    throw new InvalidArgumentError('Expected key=value, such as retention.ms=1d.')
  if (value.trim() === '')
    throw new InvalidArgumentError(
      `The value is empty: is a variable not set? dmq topic alter --reset and dmq config remove return a config to its default. For an empty text, give '${key}=""'.`,
    )
  return { ...before, [key.trim()]: value === '""' ? '' : value }
}

/** Reads the name of a config that is to get its default again. */
export function configReset(key: string, before: Record<string, null> = {}): Record<string, null> {
  return { ...before, [key]: null }
}
