import { FatalError } from 'dmq-wire/base/errors'
import { keyFileIn } from '../../shared/io/cluster-key-file.ts'
import { optionsIn } from './file-options.ts'
import { checkedOption, type Given } from './option-value.ts'
import { OPTIONS, type OptionName, type OptionSpec, type Options } from './options.ts'
import type { YamlEntry } from './yaml-file.ts'

export type OptionSources = {
  readonly flags: Readonly<Record<string, string | undefined>>
  readonly env: Readonly<Record<string, string | undefined>>
  /** A YAML file; null: none. */
  readonly file: string | null
}

/** Options that say the same thing in two ways. The first goes before the second, unless only the second stands on the command line. */
const PAIRS: readonly (readonly [OptionName, OptionName])[] = [
  ['clusterKey', 'clusterKeyFile'],
  ['mirror', 'datasourceUrl'],
]

/** What Kubernetes puts into `KAFKA_PORT` of every pod beside a Service named kafka. */
const SERVICE_LINK = /^(tcp|udp|sctp):\/\//

/** Returns the environment variables of an option. The first goes before the second. */
export function variablesOf({ env }: OptionSpec): string[] {
  return env.startsWith('DMQ_') ? [env] : [`DMQ_${env}`, env]
}

/** Returns all options, checked. Warnings name what has no effect, or looks like a slip. */
export function readOptions(sources: OptionSources): { options: Options; warnings: string[] } {
  const warnings: string[] = []
  const warn = (text: string): void => void warnings.push(text)
  const yaml = sources.file === null ? new Map() : optionsIn(sources.file, warn)

  for (const name of Object.values(OPTIONS).flatMap(variablesOf))
    if (SERVICE_LINK.test(sources.env[name] ?? ''))
      warn(`environment variable ${name} is ignored: Kubernetes has set it for a Service of that name`)

  const options = Object.fromEntries(
    Object.entries(OPTIONS as Record<string, OptionSpec>).map(([name, option]) => {
      const given = find(option, sources, yaml)
      return [name, given === null ? (option.default ?? null) : checkedOption(option, given, warn)]
    }),
  )
  for (const pair of PAIRS) if (secondCounts(pair, sources.flags)) options[pair[0]] = null

  if (options.secure === 'true' && options.insecure === 'true')
    throw new FatalError('--secure and --insecure are both given; leave one of them out')

  options.clusterKeyFile ??= keyFileIn(options.tlsDir as string | null)
  checkHeartbeats(options as unknown as Options, option => find(option, sources, yaml) !== null)
  return { options: options as unknown as Options, warnings }
}

/** Returns whether only the second option of a pair stands on the command line. */
function secondCounts([one, other]: (typeof PAIRS)[number], flags: OptionSources['flags']): boolean {
  const first = OPTIONS[one].flag
  const second = OPTIONS[other].flag
  if (flags[second] === undefined) return false
  if (flags[first] === undefined) return true
  throw new FatalError(`--${first} and --${second} say the same thing: leave one of them out`)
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
  option: OptionSpec,
  { flags, env, file }: OptionSources,
  yaml: ReadonlyMap<OptionSpec, YamlEntry>,
): Given | null {
  const { flag, key } = option
  if (flags[flag] !== undefined) return { value: flags[flag], from: `--${flag}` }
  const variable = variablesOf(option).find(name => env[name]?.trim() && !SERVICE_LINK.test(env[name]))
  if (variable !== undefined) return { value: env[variable]!, from: `environment variable ${variable}` }
  const entry = yaml.get(option)
  return entry === undefined ? null : { ...entry, from: `${file}: ${key}` }
}
