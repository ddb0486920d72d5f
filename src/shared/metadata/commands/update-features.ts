import { assert } from '../../base/assert.ts'
import type { Change } from '../change.ts'
import { type Decision, type Moment, reject } from '../decision.ts'
import { FEATURES, type FeatureLevels, QUEUES_SUBSCRIBE, supportedRange, supports } from '../features.ts'
import type { Image } from '../image.ts'
import { type ClusterSettings, MIN_INSYNC, minIsrSetting, requiredIsr } from '../min-isr.ts'
import { withOldQueuesMarked } from '../old-queues.ts'
import { originalReplicas } from '../reassignment.ts'

/** Raises the levels of features, all of them or none. The proposer has asked before whether every node supports them. */
export type UpdateFeaturesCommand = {
  readonly type: 'UpdateFeaturesCommand'
  readonly time: number
  readonly levels: FeatureLevels
  /** Groups that have the configs of a queue, and are not to become one. */
  readonly shareGroups?: readonly string[]
}

export function decide(
  image: Image,
  { levels, shareGroups = [] }: UpdateFeaturesCommand,
  moment: Moment,
): Decision {
  for (const [name, level] of Object.entries(levels)) {
    const fault = faultOf(image, name, level)
    if (fault !== null) return reject('FEATURE_UPDATE_FAILED', fault)
  }
  const { cluster } = image
  const { features } = cluster
  const raised = { ...features, ...levels }
  if (Object.keys(raised).every(name => raised[name] === features[name])) return { changes: [] }
  const migrates = !supports(cluster, QUEUES_SUBSCRIBE) && supports({ features: raised }, QUEUES_SUBSCRIBE)
  const after = { ...(migrates ? withOldQueuesMarked(cluster, shareGroups) : cluster), features: raised }
  return { changes: [{ kind: 'clusterSet', cluster: after }, ...keptMinimums(image, after, moment)] }
}

/**
 * Writes the minimum that a topic had into its config, if the new level's default is another one: now, or when a move that
 * was asked for is done. A higher minimum could refuse writes that are taken today.
 */
function keptMinimums(image: Image, after: ClusterSettings, { time }: Moment): Change[] {
  const old = minIsrSetting({}, image.cluster)
  const next = minIsrSetting({}, after)
  if (old === next) return []
  const differs = ({ length }: readonly number[]): boolean =>
    requiredIsr(old, length) !== requiredIsr(next, length)
  const wouldChange = (row: number): boolean => {
    const partition = image.partition(row)
    return differs(originalReplicas(partition)) || differs(partition.reassignment?.target ?? [])
  }
  return image.topicNames
    .map(name => image.topic(name)!)
    .filter(({ config, rows }) => !(MIN_INSYNC in config) && rows.some(wouldChange))
    .map(topic => ({
      kind: 'topicChanged',
      topic: { ...topic, config: { ...topic.config, [MIN_INSYNC]: `${old}` }, modifiedAt: time },
    }))
}

function faultOf(image: Image, name: string, level: number): string | null {
  const range = supportedRange(name)
  assert(Number.isInteger(level), 'levels are whole numbers')
  if (range === undefined)
    return `feature ${JSON.stringify(name)} is not known; known are ${Object.keys(FEATURES).join(', ')}`
  const inForce = image.cluster.features[name]!
  if (level < inForce)
    return `${name} is at level ${inForce} and never goes down: there may be metadata that level ${level} does not know`
  if (level <= range.max) return null
  return `${name} ${level} was given, this release supports ${range.min} to ${range.max}`
}
