import {
  type ConfigOwner,
  type OwnConfig,
  ownConfigOf,
  positionOfOwner,
  textOfOwnConfig,
} from '../config-owners.ts'
import { type Decision, reject } from '../decision.ts'
import { LIMITS_ARE_SHARED_OUT, levelOf, QUEUES_SUBSCRIBE, supports, TOPICS_ARE_QUEUES } from '../features.ts'
import { heartbeatFault } from '../group-timing.ts'
import type { Image } from '../image.ts'
import { withMigrationMark } from '../old-queues.ts'
import { checkOwnConfig } from '../own-config.ts'
import { directFault, LIMIT_CONFIGS, queueLimitFault, queueLimitIn, switchFault } from '../queue-limits.ts'
import { DIRECT } from '../share-config.ts'
import { subscriptionFault } from '../subscriptions.ts'

/**
 * Limited, since all of them are one row of the image, which is stored and sent in one piece. Since each queue has configs,
 * there may be more owners while their JSON is no longer than that of 5,000 queues.
 */
const OWNERS_MAX = 1_000
const LENGTH_MAX = 1_500_000

/** Sets configs of one group or one broker; null takes one away. All of them or none. */
export type ChangeOwnConfigCommand = ConfigOwner & {
  readonly type: 'ChangeOwnConfigCommand'
  readonly time: number
  readonly config: Readonly<Record<string, string | null>>
}

export function decide(image: Image, { kind, name, config }: ChangeOwnConfigCommand): Decision {
  const { cluster } = image
  const before = ownConfigOf(cluster, { kind, name }) ?? {}
  const after: Record<string, string> = { ...before }
  for (const [key, given] of Object.entries(config)) {
    const checked = checkOwnConfig(kind, key, given, levelOf(cluster), cluster.config)
    if ('fault' in checked) return reject('INVALID_CONFIG', checked.fault)
    if (checked.value === null) delete after[key]
    else after[key] = checked.value
  }

  // A fault that a change of all brokers has brought must not stop other changes of this group, such as a pause.
  const late = heartbeatFault(cluster.config ?? {}, after)
  if (late != null && late !== heartbeatFault(cluster.config ?? {}, before))
    return reject('INVALID_CONFIG', late)

  const isNewlyLimited = queueLimitIn(before) === null && queueLimitIn(after) !== null
  const { maxRunning } = LIMIT_CONFIGS
  const isChecked = supports(cluster, LIMITS_ARE_SHARED_OUT)
    ? before[maxRunning] !== after[maxRunning] || before[DIRECT] !== after[DIRECT]
    : isNewlyLimited
  const unfit = isChecked
    ? queueLimitFault(image, { name, config: after }, name, image.topic(name)?.rows.length ?? 0)
    : null
  const fault =
    (supports(cluster, QUEUES_SUBSCRIBE) ? subscriptionFault(name, before, after) : null) ??
    unfit ??
    directFault(name, after) ??
    (supports(cluster, QUEUES_SUBSCRIBE) ? null : switchFault(name, before, after))
  if (fault !== null) return reject('INVALID_CONFIG', fault)

  // Sorted, so that all nodes hash the same state.
  const marked =
    kind === 'group' && supports(cluster, QUEUES_SUBSCRIBE) ? withMigrationMark(after, false) : after
  const entries = Object.entries(marked).sort(([a], [b]) => (a < b ? -1 : 1))
  if (JSON.stringify(entries) === JSON.stringify(Object.entries(before))) return { changes: [] }

  const { ownConfigs = [], ...others } = cluster
  const all = ownConfigs.toSpliced(
    positionOfOwner(ownConfigs, { kind, name }),
    ownConfigOf(cluster, { kind, name }) === undefined ? 0 : 1,
    ...(entries.length === 0 ? [] : [{ kind, name, config: Object.fromEntries(entries) }]),
  )
  const hasQueues = supports(cluster, TOPICS_ARE_QUEUES)
  const grows = JSON.stringify(after).length > JSON.stringify(before).length
  if (all.length > OWNERS_MAX && hasQueues && grows && jsonLengthOf(all) > LENGTH_MAX)
    return reject(
      'INVALID_REQUEST',
      `the configs of all ${all.length} groups and brokers would have more than ${LENGTH_MAX} characters, which is the limit of queues. Delete queues that nobody needs, with dmq queue delete, or take away their configs`,
    )
  if (all.length > OWNERS_MAX && !hasQueues)
    return reject(
      'INVALID_REQUEST',
      `at most ${OWNERS_MAX} groups and brokers have configs of their own; take away those that nobody needs`,
    )
  return {
    changes: [{ kind: 'clusterSet', cluster: all.length === 0 ? others : { ...others, ownConfigs: all } }],
  }
}

function jsonLengthOf(all: readonly OwnConfig[]): number {
  return all.reduce((sum, own) => sum + textOfOwnConfig(own).length + ','.length, '[]'.length - ','.length)
}
