import { CLUSTER_CONFIG, checkClusterConfig } from '../cluster-config.ts'
import { type Decision, reject } from '../decision.ts'
import type { Image } from '../image.ts'

/** Sets configs of all brokers; null returns one to its default. All of them or none. */
export type ChangeClusterConfigCommand = {
  readonly type: 'ChangeClusterConfigCommand'
  readonly time: number
  readonly config: Readonly<Record<string, string | null>>
}

export function decide({ cluster }: Image, command: ChangeClusterConfigCommand): Decision {
  const { config: before = {}, ...others } = cluster
  const after: Record<string, string> = { ...before }
  for (const [name, given] of Object.entries(command.config)) {
    const checked = checkClusterConfig(name, given, cluster.features['metadata.version']!)
    if ('fault' in checked) return reject('INVALID_CONFIG', checked.fault)
    const { since = 1 } = CLUSTER_CONFIG[name]!
    if (since > cluster.features['metadata.version']!)
      return reject('INVALID_CONFIG', `${name} can be set from metadata.version ${since} on`)
    if (checked.value === null) delete after[name]
    else after[name] = checked.value
  }

  // Sorted, so that all nodes hash the same state.
  const entries = Object.entries(after).sort(([a], [b]) => (a < b ? -1 : 1))
  if (JSON.stringify(entries) === JSON.stringify(Object.entries(before))) return { changes: [] }
  const config = entries.length === 0 ? {} : { config: Object.fromEntries(entries) }
  return { changes: [{ kind: 'clusterSet', cluster: { ...others, ...config } }] }
}
