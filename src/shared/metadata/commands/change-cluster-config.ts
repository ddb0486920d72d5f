import type { Change } from '../change.ts'
import { CLUSTER_CONFIG, checkClusterConfig } from '../cluster-config.ts'
import type { Moment } from '../decision.ts'
import { type Decision, reject } from '../decision.ts'
import { levelOf } from '../features.ts'
import { timingFault } from '../group-timing.ts'
import type { Image } from '../image.ts'
import { type ClusterSettings, MIN_INSYNC, minIsrSetting } from '../min-isr.ts'
import { whileRecovering } from '../recovery.ts'
import { underRules } from '../replication.ts'
import { changedPartitions, revised, rulesOf } from './partitions-of-broker.ts'

/** Sets configs of all brokers; null returns one to its default. All of them or none. */
export type ChangeClusterConfigCommand = {
  readonly type: 'ChangeClusterConfigCommand'
  readonly time: number
  readonly config: Readonly<Record<string, string | null>>
}

export function decide(image: Image, command: ChangeClusterConfigCommand, moment: Moment): Decision {
  const { cluster } = image
  const { config: before = {}, ...others } = cluster
  const after: Record<string, string> = { ...before }
  for (const [name, given] of Object.entries(command.config)) {
    const checked = checkClusterConfig(name, given, levelOf(cluster))
    if ('fault' in checked) return reject('INVALID_CONFIG', checked.fault)
    const { since = 1 } = CLUSTER_CONFIG[name]!
    if (since > levelOf(cluster))
      return reject('INVALID_CONFIG', `${name} can be set from metadata.version ${since} on`)
    if (checked.value === null) delete after[name]
    else after[name] = checked.value
  }
  const contradiction = timingFault(after)
  if (contradiction !== null) return reject('INVALID_CONFIG', contradiction)

  // Sorted, so that all nodes hash the same state.
  const entries = Object.entries(after).sort(([a], [b]) => (a < b ? -1 : 1))
  if (JSON.stringify(entries) === JSON.stringify(Object.entries(before))) return { changes: [] }
  const config = entries.length === 0 ? {} : { config: Object.fromEntries(entries) }
  return {
    changes: [
      { kind: 'clusterSet', cluster: { ...others, ...config } },
      ...underNewMinimum(image, { ...others, ...config }, moment),
    ],
  }
}

/** The minimum decides which replicas may lead, so it counts at once for all topics without one of their own. */
function underNewMinimum(image: Image, after: ClusterSettings, moment: Moment): Change[] {
  if (minIsrSetting({}, after) === minIsrSetting({}, image.cluster)) return []
  const topics = image.topicNames
    .map(name => image.topic(name)!)
    .filter(({ config }) => !(MIN_INSYNC in config))
  const rules = new Map(topics.map(({ id, config }) => [id, rulesOf(config, after, image)]))
  return changedPartitions(
    image,
    topics.flatMap(({ rows }) => [...rows]),
    partition =>
      revised(
        partition,
        underRules(partition, whileRecovering(rules.get(partition.topicId)!, image.cluster, partition)),
        moment,
      ),
  )
}
