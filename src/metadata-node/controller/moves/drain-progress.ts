import type { Broker } from '../../../shared/metadata/broker.ts'
import type { Image, TopicPartition } from '../../../shared/metadata/image.ts'
import { originalReplicas } from '../../../shared/metadata/reassignment.ts'
import { membersOf } from '../../../shared/metadata/replication.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import { planDecommission } from '../placement/decommission.ts'
import { asRegistered, placementView, type ResourcesOf } from '../placement/image-view.ts'
import { absence } from './can-complete.ts'
import { progressOf } from './replica-moves.ts'

export type DrainProgress = {
  readonly brokerId: number
  readonly status: string
  readonly mode: 'DRAIN' | 'DECOMMISSION' | null
  readonly since: number | null
  readonly done: boolean
  /** Something is left, and none of it can leave now. */
  readonly isStuck: boolean
  readonly leaders: { readonly atStart: number; readonly left: number }
  readonly replicas: { readonly atStart: number; readonly left: number }
  readonly moved: number
  readonly left: readonly { readonly topic: string; readonly partition: number; readonly why: string }[]
}

const NAMED_MAX = 100

/**
 * Returns the progress of a drain or decommission. It comes from the image, so every node gives the same answer, except for
 * which brokers have no space: brokers report that to the controller alone.
 */
export function drainProgress(image: Image, broker: Broker, resourcesOf = asRegistered): DrainProgress {
  const { brokerId, status, drain } = broker
  const { leaders: led, replicas: held } = image.countsOf(brokerId)
  const leaves = drain?.mode === 'DECOMMISSION'

  const waiting = drain === null ? 0 : leaves ? held : led
  const goes = ({ leader }: Partition): boolean => leaves || leader === brokerId
  const named = firstOn(image, brokerId, Math.min(waiting, NAMED_MAX), goes)
  const obstacles = leaves ? obstaclesOf(image, brokerId, named, resourcesOf) : null
  const why = (place: TopicPartition): string =>
    obstacles === null ? whyLed(image, brokerId, place.partition) : whyHeld(image, place, obstacles)

  const leaders = { atStart: drain?.leaders ?? led, left: led }
  const replicas = { atStart: drain?.replicas ?? held, left: held }
  const counted = leaves ? replicas : leaders
  return {
    brokerId,
    status,
    mode: drain?.mode ?? null,
    since: drain?.since ?? null,
    done: drain !== null && waiting === 0,
    // A leadership goes at once if it can.
    isStuck: waiting > 0 && (obstacles === null || !canGoOn(image, brokerId, named, obstacles)),
    leaders,
    replicas,
    moved: drain === null ? 0 : Math.max(0, counted.atStart - counted.left),
    left: named.map(place => ({
      topic: place.topic.name,
      partition: place.partition.id,
      why: why(place),
    })),
  }
}

/** Finds the first `count` partitions by topic name, and stops there: a broker may hold a million. */
function firstOn(
  image: Image,
  brokerId: number,
  count: number,
  goes: (partition: Partition) => boolean,
): TopicPartition[] {
  const found: TopicPartition[] = []
  if (count === 0) return found
  const isHeld = image.captureReplicas().rowsWith(brokerId)
  for (const topic of image.captureTopics())
    for (const row of topic.rows) {
      const partition = isHeld(row) ? image.partition(row) : null
      if (partition === null || !goes(partition)) continue
      if (found.push({ topic, partition }) === count) return found
    }
  return found
}

function whyLed(image: Image, brokerId: number, { replicas, isr }: Partition): string {
  const others = replicas.filter(id => id !== brokerId)
  if (others.length === 0) return 'it has no other replica; decommission moves it'
  const inSync = membersOf(replicas, isr).filter(id => id !== brokerId)
  if (inSync.length === 1) return `the only other in sync (${inSync[0]}) is being drained as well`
  if (inSync.length > 1) return `the others in sync (${inSync.join(', ')}) are being drained as well`
  const states = others.map(
    id => `${id} is ${image.isActive(id) ? 'not in sync' : (image.broker(id)?.status ?? 'gone')}`,
  )
  return `no other replica is in sync: ${states.join(', ')}`
}

type Obstacles = ReadonlyMap<string, string>

/** Returns why replicas of the broker cannot be moved, by partition, for the topics of `named` alone. */
function obstaclesOf(
  image: Image,
  brokerId: number,
  named: readonly TopicPartition[],
  resourcesOf: ResourcesOf,
): Obstacles {
  const topics = [...new Set(named.map(({ topic }) => topic))]
  const offline = image.brokers().filter(({ status }) => status === 'OFFLINE')
  const absent = absence(image, new Set(offline.map(broker => broker.brokerId)))
  const { stuck } = planDecommission(
    { ...placementView(image, resourcesOf), topics },
    brokerId,
    NAMED_MAX,
    absent,
  )
  return new Map(stuck.map(({ topic, partition, obstacle }) => [`${topic}-${partition}`, obstacle.text]))
}

function canGoOn(
  image: Image,
  brokerId: number,
  named: readonly TopicPartition[],
  obstacles: Obstacles,
): boolean {
  const mayBegin = ({ topic, partition }: TopicPartition): boolean =>
    partition.reassignment === null && !obstacles.has(`${topic.name}-${partition.id}`)
  return isCopiedAway(image, brokerId) || (image.cluster.movesMax !== 0 && named.some(mayBegin))
}

/** True if a move takes a replica from this broker, and has all brokers that it needs. */
export function isCopiedAway(image: Image, brokerId: number): boolean {
  for (const [row, { target, waiting }] of image.moves) {
    if (target.includes(brokerId) || (waiting && image.cluster.movesMax === 0)) continue
    const partition = image.partition(row)
    const original = originalReplicas(partition)
    const hasBrokers =
      partition.leader !== null && target.every(id => original.includes(id) || image.isActive(id))
    if (original.includes(brokerId) && hasBrokers) return true
  }
  return false
}

function whyHeld(image: Image, place: TopicPartition, obstacles: Obstacles): string {
  const { topic, partition } = place
  if (partition.reassignment === null)
    return (
      obstacles.get(`${topic.name}-${partition.id}`) ??
      (image.cluster.movesMax === 0 ? 'moves are paused' : 'waits for its turn')
    )
  const { target, state, waitsFor } = progressOf(image, place)
  const moves = state === 'WAITING' ? 'is to move' : 'moves'
  return `${moves} to [${target.join(', ')}]: ${waitsFor.join('; ') || 'completes'}`
}
