import { affectedTopics } from '../../../shared/metadata/affected.ts'
import type { AcceptedCommand } from '../../../shared/metadata/change-ring.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { renderTopic } from '../../../shared/protocol/rest/metadata-json.ts'
import type { RowChange } from '../../../shared/protocol/rest/storage-update.ts'

/** Returns the present state of every row that the commands touched. Applied in any order, the changes lead to the image's version. */
export function delta(image: Image, commands: readonly AcceptedCommand[]): RowChange[] {
  const brokers = new Set(commands.flatMap(command => command.brokers))
  const topics = affectedTopics(image, commands)
  const changes: RowChange[] = []
  for (const brokerId of brokers)
    changes.push({ type: 'BROKER', brokerId, broker: image.broker(brokerId) ?? null })
  for (const topicName of topics) {
    const topic = image.topic(topicName)
    changes.push({ type: 'TOPIC', topicName, topic: topic === undefined ? null : renderTopic(image, topic) })
  }
  return changes
}

/** Counts the partitions that {@link delta} would show. */
export function changedPartitionCount(image: Image, commands: readonly AcceptedCommand[]): number {
  const topics = affectedTopics(image, commands)
  let partitions = 0
  for (const name of topics) partitions += image.topic(name)?.rows.length ?? 0
  return partitions
}
