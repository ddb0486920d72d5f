import { FatalError } from '../../base/errors.ts'
import { OPTIONS, type OptionName, type OptionSpec, type Options } from './options.ts'
import { readYaml } from './yaml-file.ts'

export type OptionSources = {
  readonly flags: Readonly<Record<string, string | undefined>>
  readonly env: Readonly<Record<string, string | undefined>>
  /** A YAML file; null: none. */
  readonly file: string | null
}

type Given = { readonly value: unknown; readonly from: string }

/** Options that say the same thing in two ways. The first goes before the second, unless only the second stands on the command line. */
const PAIRS: readonly (readonly [OptionName, OptionName])[] = [
  ['clusterKey', 'clusterKeyFile'],
  ['mirror', 'datasourceUrl'],
]

/** Returns all options, checked. Warnings name keys of a YAML file that have no effect here. */
export function readOptions({ flags, env, file }: OptionSources): { options: Options; warnings: string[] } {
  const yaml = file === null ? new Map<string, unknown>() : flatten(readYaml(file))
  const warnings = unknownKeys(yaml, file)

  const options = Object.fromEntries(
    Object.entries(OPTIONS as Record<string, OptionSpec>).map(([name, option]) => [
      name,
      check(option, find(option, flags, env, yaml, file)),
    ]),
  )
  for (const pair of PAIRS) if (secondCounts(pair, flags)) options[pair[0]] = null

  const isGiven = (option: OptionSpec): boolean =>
    find(withoutDefault(option), flags, env, yaml, file) !== null
  checkHeartbeats(options as unknown as Options, isGiven)
  return { options: options as unknown as Options, warnings }
}

/** Returns whether only the second option of a pair stands on the command line. */
function secondCounts([one, other]: (typeof PAIRS)[number], flags: OptionSources['flags']): boolean {
  const [first, second] = [OPTIONS[one].flag, OPTIONS[other].flag]
  if (flags[second] === undefined) return false
  if (flags[first] === undefined) return true
  throw new FatalError(`--${first} and --${second} say the same thing: leave one of them out`)
}

function withoutDefault({ default: _, ...option }: OptionSpec): OptionSpec {
  return option
}

/**
 * Checks that the pause between heartbeats is shorter than a session: otherwise the broker goes away and comes back for
 * ever. Only values that are given are compared. The session timeout is the metadata nodes' own: if it is not given here,
 * it may be another one there.
 */
function checkHeartbeats(
  { heartbeatMs, sessionTimeoutMs }: Options,
  isGiven: (option: OptionSpec) => boolean,
): void {
  const { heartbeatMs: pause, sessionTimeoutMs: silence } = OPTIONS
  if (!isGiven(pause) || !isGiven(silence) || heartbeatMs! < sessionTimeoutMs!) return
  throw new FatalError(
    `${pause.key} is ${heartbeatMs} ms and ${silence.key} ${sessionTimeoutMs} ms: the pause between heartbeats must be smaller, best a fifth of it (--${pause.flag}, --${silence.flag})`,
  )
}

function find(
  { flag, env: variable, key, default: otherwise }: OptionSpec,
  flags: OptionSources['flags'],
  env: OptionSources['env'],
  yaml: ReadonlyMap<string, unknown>,
  file: string | null,
): Given | null {
  if (flags[flag] !== undefined) return { value: flags[flag], from: `--${flag}` }
  if (env[variable] !== undefined && env[variable] !== '')
    return { value: env[variable], from: `environment variable ${variable}` }
  if (yaml.has(key)) return { value: yaml.get(key), from: `${file}: ${key}` }
  return otherwise === undefined ? null : { value: otherwise, from: 'the default' }
}

function check(
  { type, min = 0, max = Number.MAX_SAFE_INTEGER, secret }: OptionSpec,
  given: Given | null,
): string | number | null {
  if (given === null) return null
  const { value, from } = given
  const wrong = (expected: string) =>
    new FatalError(
      `${from}: expected ${expected}, got ${secret ? `a ${typeof value}; quote it` : JSON.stringify(value)}`,
    )

  if (type === 'integer') {
    const number = typeof value === 'string' && /^-?\d+$/.test(value.trim()) ? Number(value) : value
    if (typeof number === 'number' && Number.isInteger(number) && number >= min && number <= max)
      return number
    throw wrong(`a whole number from ${min} to ${max}`)
  }

  if (typeof value !== 'string' || value === '') throw wrong('a text')
  if (type === 'text' || type.oneOf.includes(value)) return value
  throw wrong(`one of ${type.oneOf.join(', ')}`)
}

/** Turns `{a: {b: 1}}` into `a.b = 1`. An alias in YAML can make a value contain itself: such a value is not opened again. */
function flatten(value: unknown, outer: readonly unknown[] = [], prefix = ''): Map<string, unknown> {
  const within = [...outer, value]
  const flat = new Map<string, unknown>()
  for (const [key, inner] of Object.entries(value as object)) {
    const nested =
      inner !== null && typeof inner === 'object' && !Array.isArray(inner) && !within.includes(inner)
    if (!nested) flat.set(prefix + key, inner)
    else for (const [path, leaf] of flatten(inner, within, `${prefix}${key}.`)) flat.set(path, leaf)
  }
  return flat
}

/**
 * Throws for an unknown key. Unknown `spring.*` keys come from files of other systems: they only cause the warnings that
 * are returned.
 */
function unknownKeys(yaml: ReadonlyMap<string, unknown>, file: string | null): string[] {
  const known = Object.values(OPTIONS).map(option => option.key as string)
  const secrets = (Object.values(OPTIONS) as OptionSpec[]).flatMap(({ key, secret }) => (secret ? key : []))
  // In `cluster.key: {abc}` or `cluster.key=abc: d`, the secret has become a part of the key.
  const leaves = secrets.filter(secret => !known.some(key => key.startsWith(`${secret}.`)))
  const garbled = leaves.find(secret =>
    [...yaml.keys()].some(
      key => !known.includes(key) && key.startsWith(secret) && /^[^\w-]/.test(key.slice(secret.length)),
    ),
  )
  if (garbled !== undefined)
    throw new FatalError(`${file}: ${garbled}: expected a colon, a space and a text; put the text in quotes`)

  const unknown = [...yaml.keys()]
    .filter(key => !known.includes(key))
    .map(key => /^[\w.-]*/.exec(key)![0] + (/[^\w.-]/.test(key) ? '…' : ''))
  const mistake = unknown.find(key => !key.startsWith('spring.'))
  if (mistake !== undefined)
    throw new FatalError(`${file}: unknown key ${mistake}; known are ${known.join(', ')}`)
  return unknown.map(key => `${file}: ${key} has no effect in this release`)
}
