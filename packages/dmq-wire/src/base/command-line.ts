import { shellWord } from './shell-word.ts'

/** A value of true stands for a flag alone, and a list repeats its flag. A flag whose value is undefined or false is left out. */
export type Flags = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>

/**
 * Returns a command of `dmq` that can be pasted into a shell. All advice is written here, because names are users' text: they
 * need quotes, and one that begins with a dash would be read as an option.
 */
export function commandLine(
  verb: string,
  names: readonly (string | number)[] = [],
  flags: Flags = {},
): string {
  const options = Object.entries(flags).flatMap(([flag, given]) =>
    [given ?? []].flat().flatMap(value => optionOf(flag, value)),
  )
  const words = names.map(name => shellWord(String(name)))
  const hasDash = names.some(name => String(name).startsWith('-'))
  return ['dmq', verb, ...(hasDash ? [...options, '--', ...words] : [...words, ...options])]
    .filter(Boolean)
    .join(' ')
}

/** For the fields of a form, where an empty one means that nothing is given. */
export function filledIn(flags: Flags): Flags {
  return Object.fromEntries(Object.entries(flags).filter(([, value]) => value !== ''))
}

function optionOf(flag: string, value: string | number | boolean): string[] {
  if (value === false) return []
  if (value === true) return [flag]
  const separator = flag.startsWith('--') && String(value).startsWith('-') ? '=' : ' '
  return [`${flag}${separator}${shellWord(String(value))}`]
}
