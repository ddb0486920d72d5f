import { shellWord } from '../../../shared/base/shell-word.ts'

export type Flags = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>

/** Returns a command line of `dmq`. Flags that are empty or false are left out. Names are clients' text, and are quoted for a shell. */
export function dmq(verb: string, names: readonly (string | number)[], flags: Flags = {}): string {
  const options = Object.entries(flags).flatMap(([flag, given]) =>
    [given ?? []].flat().flatMap(value => {
      if (value === false || value === '') return []
      if (value === true) return [flag]
      return [
        `${flag}${flag.startsWith('--') && String(value).startsWith('-') ? '=' : ' '}${shellWord(String(value))}`,
      ]
    }),
  )
  const words = names.map(name => shellWord(String(name)))
  const hasDash = names.some(name => String(name).startsWith('-'))
  return ['dmq', verb, ...(hasDash ? [...options, '--', ...words] : [...words, ...options])]
    .filter(Boolean)
    .join(' ')
}
