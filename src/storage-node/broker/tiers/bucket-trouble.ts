import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError } from 'dmq-wire/base/errors'
import type { TopicIdPartition } from '../../../shared/base/topic-partition.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../broker.ts'

/** `isLoading`: nothing has failed so far, and the records may come soon. */
export type BucketTrouble = { readonly error: DmqError; readonly isLoading: boolean }

/** Asks the leader of a partition whether the bucket keeps its readers waiting. Null: it does not, or the leader does not say. */
export async function bucketTroubleOf(
  { peerClient, clusterView }: Pick<Broker, 'peerClient' | 'clusterView'>,
  { topicId, partition }: TopicIdPartition,
): Promise<BucketTrouble | null> {
  const leader = peerClient.leaderOf({ topicId, partition })
  const told = await peerClient.ask(leader, messages.bucketTrouble, { topicId, partition })
  if (told === null) return null

  const name = `${clusterView.image.topicById(topicId)?.name}-${partition}`
  const what = `the old records of ${name} are in the bucket, and broker ${leader}`
  const failed = (why: string): BucketTrouble => ({
    error: new DmqError('RECORDS_UNREADABLE', why),
    isLoading: false,
  })
  if (told.cause !== null)
    return failed(`${what} cannot read them now: ${told.cause}. Try again when the bucket is back`)
  if (told.isLost)
    return failed(
      `the bucket has lost records of ${name} (log event tier.lost). See what is lost: ${commandLine('topic damage', [name])}`,
    )
  if (!told.isLoading) return null
  return {
    error: new DmqError('LEADER_NOT_AVAILABLE', `${what} still waits for them. Try again`),
    isLoading: true,
  }
}
