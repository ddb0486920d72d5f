import type { LogEndsAnswer } from '../../../shared/protocol/rest/log-schemas.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { StorageAsker } from '../../node/storage-requests.ts'
import { askAboutLogs, askStorage } from '../../node/storage-requests.ts'
import type { TopicPartitionName } from '../leader-elections.ts'

/** A storage node that hangs holds up no election for longer. */
const TIMEOUT_MS = 2_000

type LogEnd = LogEndsAnswer['logs'][number]
type End = LogEnd & { readonly brokerId: number }

/**
 * Finds the live replicas that would lose the fewest records if they led: those whose last record is of the latest leader epoch, and then those whose log
 * is longest (KIP-966, unclean recovery). Returns the broker for each partition by `topic-partition`.
 *
 * @param needed Replicas that have to answer, or their partition is left out.
 */
export async function longestLogs(
  context: StorageAsker,
  partitions: readonly TopicPartitionName[],
  needed: 'any' | 'all' = 'any',
): Promise<ReadonlyMap<string, number>> {
  const asked = holdersOf(context, partitions).map(([id, held]) => endsAt(context, id, held))
  const ends = Map.groupBy((await Promise.all(asked)).flat(), nameOf)
  const best = new Map<string, number>()
  for (const place of partitions) {
    const some = ends.get(nameOf(place)) ?? []
    const least = needed === 'any' ? 1 : replicasOf(context, place).length
    if (some.length >= least) best.set(nameOf(place), some.reduce(further).brokerId)
  }
  return best
}

function nameOf({ topic, partition }: TopicPartitionName): string {
  return `${topic}-${partition}`
}

function further(one: End, other: End): End {
  return isFurther(other, one) ? other : one
}

function isFurther(one: End, other: End): boolean {
  const epochs = (one.epoch ?? -1) - (other.epoch ?? -1)
  return epochs === 0 ? one.end > other.end : epochs > 0
}

function replicasOf({ metadata: { image } }: StorageAsker, { topic, partition }: TopicPartitionName) {
  const row = image.topic(topic)?.rows[partition]
  return row === undefined ? [] : image.partition(row).replicas
}

/** Returns each live broker with the partitions that it has a replica of. */
function holdersOf(context: StorageAsker, partitions: readonly TopicPartitionName[]) {
  const replicas = partitions.flatMap(({ topic, partition }) =>
    replicasOf(context, { topic, partition }).map(brokerId => ({ brokerId, topic, partition })),
  )
  const live = replicas.filter(({ brokerId }) => context.metadata.image.isActive(brokerId))
  return [...Map.groupBy(live, ({ brokerId }) => brokerId)]
}

async function endsAt(
  context: StorageAsker,
  brokerId: number,
  held: readonly TopicPartitionName[],
): Promise<End[]> {
  const places = held.map(({ topic, partition }) => ({ topic, partition }))
  const ends = await askAboutLogs(places, body =>
    askStorage(context, brokerId, requestOf(routes.logEnds, { body }), TIMEOUT_MS),
  )
  return ends.map(end => ({ ...end, brokerId }))
}
