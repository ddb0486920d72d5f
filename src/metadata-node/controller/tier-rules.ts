import { DmqError } from 'dmq-wire/base/errors'
import { checkConfig } from '../../shared/metadata/commands/update-topic-config.ts'
import { levelOf } from '../../shared/metadata/features.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { isAdopted } from '../../shared/metadata/tier.ts'
import { isTiered } from '../../shared/metadata/tier-config.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import { TIERED } from '../../shared/metadata/topic-config.ts'

/**
 * Throws if a change switches tiered storage off while a row is from before a recovery. Replicas delete what they have evicted up to the
 * end of the row, and the leader deletes the objects up to its number. An old row would leave the rest of both for ever.
 */
export function checkTierSwitch(
  image: Image,
  topic: Topic,
  change: Readonly<Record<string, string | null>>,
): void {
  if (!isTiered(topic.config)) return
  const checked = checkConfig(levelOf(image.cluster), topic.config, change, topic.replicationFactor)
  if ('rejected' in checked || isTiered(checked.config)) return
  const waiting = topic.rows.findIndex(
    (_, id) => !isAdopted(image.cluster, topic, image.tierOf(topic.id, id)),
  )
  if (waiting >= 0)
    throw new DmqError(
      'INVALID_CONFIG',
      `${TIERED} cannot be switched off now: after the recovery, ${topic.name}-${waiting} has yet to find where the bucket ends. dmq explain says what it waits for`,
    )
}
