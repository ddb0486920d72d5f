import { canonical } from './canonical.ts'
import { type ClusterRow, isFirst } from './cluster-row.ts'
import { type OwnConfig, textOfOwnConfig } from './config-owners.ts'
import { OWN_CONFIGS_ARE_HASHED_APART, supports } from './features.ts'
import { type RowHash, RowHasher, StateHash } from './state-hash.ts'

const OWN_HASHES = new WeakMap<OwnConfig, RowHash>()

/**
 * Returns what the row of the cluster adds to the state hash. The row has the configs of every queue, and is replaced when one of
 * them changes. So each owner's configs count as a row of their own, whose hash is kept.
 */
export function hashCluster(cluster: ClusterRow): RowHash {
  const sum = new StateHash()
  if (isFirst(cluster)) return sum
  if (!supports(cluster, OWN_CONFIGS_ARE_HASHED_APART)) return hashText(wholeTextOf(cluster))
  const { ownConfigs = [], ...others } = cluster
  sum.add(hashText(canonical(others)))
  for (const own of ownConfigs) {
    let hash = OWN_HASHES.get(own)
    if (hash === undefined) {
      hash = hashText(textOfOwnConfig(own))
      OWN_HASHES.set(own, hash)
    }
    sum.add(hash)
  }
  return sum
}

/** Returns what {@link canonical} would, without writing the configs again that have not changed. */
function wholeTextOf(cluster: ClusterRow): string {
  const fields = Object.entries(cluster)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) =>
      name === 'ownConfigs'
        ? `"${name}":[${cluster.ownConfigs!.map(textOfOwnConfig).join()}]`
        : `"${name}":${canonical(value)}`,
    )
  return `{${fields.join()}}`
}

function hashText(text: string): RowHash {
  return new RowHasher().text(text).finish()
}
