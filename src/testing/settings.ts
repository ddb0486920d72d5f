import { OPTIONS } from '../server/options/options.ts'
import { CLUSTER_CONFIG } from '../shared/metadata/cluster-config.ts'

type Config = Readonly<Record<string, string>>

/** Configuration that a test gives. `flags`: options of the processes of brokers. `shared`: configs of all brokers, which the metadata has. */
export type Settings = { readonly flags: Config; readonly shared: Config }

/** Members may choose short timeouts, so that a test need not wait long for the end of one. */
const USUAL: Config = { 'group.min.session.timeout.ms': '1' }
const NEAREST_MAX = 5

/** Takes Kafka's names, and the keys that `docs/reference/options.md` has for options. */
export function settingsOf(config: Config): Settings {
  const options = Object.values(OPTIONS)
  const flags: Record<string, string> = {}
  const shared: Record<string, string> = { ...USUAL }
  for (const [key, value] of Object.entries(config)) {
    const option = options.find(one => wordsOf(one.key).join() === wordsOf(key).join())
    if (option !== undefined) flags[option.flag] = value
    else if (Object.hasOwn(CLUSTER_CONFIG, key)) shared[key] = value
    else throw new Error(`brokers have no config ${key}; ${nearest(key)}`)
  }
  return { flags, shared }
}

/** Kafka separates all words by dots. Our options have dashes, too. */
function wordsOf(key: string): string[] {
  return key.split(/[.-]/)
}

/** Says where the right name may be found. Similar names share more than half of the words. */
function nearest(key: string): string {
  const names = [...Object.values(OPTIONS).map(one => one.key), ...Object.keys(CLUSTER_CONFIG)]
  const wanted = new Set(wordsOf(key))
  const inCommon = (name: string): number => wordsOf(name).filter(word => wanted.has(word)).length
  const near = names.filter(name => inCommon(name) > wanted.size / 2)
  const first = near.sort((a, b) => inCommon(b) - inCommon(a)).slice(0, NEAREST_MAX)
  return first.length === 0 ? 'docs/reference/options.md has a list' : `similar ones are ${first.join(', ')}`
}
