import type { Config } from './ends.ts'
import type { LaneOptions } from './lanes.ts'
import type { PartitionRules } from './partition-copy.ts'

export type CopyOptions = LaneOptions &
  PartitionRules & {
    /** Names, or prefixes with `*`. Empty: all. */
    readonly topics: readonly string[]
    /** The same; null: none. */
    readonly groups: readonly string[] | null
    /** Queues of an older release that are to be share groups in the target. */
    readonly shareGroups?: readonly string[] | undefined
    /** Names at the target, by those at the source. The parts of a renamed queue are added when they are found. */
    readonly renamed: Map<string, string>
    /** For new topics, in place of what the source has. */
    readonly config: Config
    readonly replicationFactor?: number | undefined
    readonly acceptsRetention?: boolean | undefined
  }

/** `patterns`: as {@link CopyOptions.topics}. */
export function matches(patterns: readonly string[], name: string): boolean {
  return (
    patterns.length === 0 ||
    patterns.some(one => (one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : name === one))
  )
}
