import { FatalError } from 'dmq-wire/base/errors'
import { OPTIONS, type OptionSpec } from './options.ts'
import { readYaml, type YamlEntry } from './yaml-file.ts'

const SPECS: readonly OptionSpec[] = Object.values(OPTIONS)
const BY_LETTERS = new Map(SPECS.map(spec => [lettersOf(spec.key), spec]))

/** `Log.Level`, `log_level` and `logLevel` are all `log.level`. */
function lettersOf(key: string): string {
  return key.toLowerCase().replace(/[._-]/g, '')
}

/**
 * Returns the entries of a YAML file by their option. Throws for an unknown key. Unknown `spring.*` keys come from files
 * of other systems, and only cause a warning.
 */
export function optionsIn(file: string, warn: (text: string) => void): Map<OptionSpec, YamlEntry> {
  const entries = new Map<OptionSpec, YamlEntry>()
  for (const entry of readYaml(file)) {
    const { key, line, value } = entry
    const spec = BY_LETTERS.get(lettersOf(key))
    const before = spec && entries.get(spec)
    if (before !== undefined)
      warn(`${file}: ${spec!.key} stands in lines ${before.line} and ${line}, and only the later one counts`)

    // All lines below it may be comments.
    const isEmptySection = value === null && SPECS.some(one => one.key.startsWith(`${key}.`))
    if (spec !== undefined) entries.set(spec, entry)
    else if (key.startsWith('spring.') && garbledSecret(key) === undefined)
      warn(`${file}: ${shown(key)} has no effect in this release`)
    else if (!isEmptySection) throw new FatalError(`${file}: ${unknownText(key)} (line ${line})`)
  }
  return entries
}

function unknownText(key: string): string {
  const secret = garbledSecret(key)
  if (secret !== undefined) return `${secret}: expected a colon, a space and a text; put the text in quotes`
  if (/[^\S ]|\u200b/.test(key))
    return `a blank that is not a plain space stands in or beside the key ${shown(key.trim())}`
  const byFlag = SPECS.find(({ flag, env }) => [flag, env].map(lettersOf).includes(lettersOf(key)))
  if (byFlag !== undefined) return `unknown key ${shown(key)}; in a file it is ${byFlag.key}`
  return `unknown key ${shown(key)}; known are ${SPECS.map(one => one.key).join(', ')}`
}

/** In `cluster.key: {abc}` or `cluster.key=abc: d`, the secret has become a part of the key. Returns the option's key. */
function garbledSecret(key: string): string | undefined {
  const leaves = SPECS.filter(one => one.secret && !SPECS.some(other => other.key.startsWith(`${one.key}.`)))
  const text = key.toLowerCase()
  return leaves.find(one => text.startsWith(one.key) && /^[^\w-]/.test(text.slice(one.key.length)))?.key
}

function shown(key: string): string {
  return /^[\w.-]*/.exec(key)![0] + (/[^\w.-]/.test(key) ? '…' : '')
}
