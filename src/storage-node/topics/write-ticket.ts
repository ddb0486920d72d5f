import { DmqError } from 'dmq-wire/base/errors'
import type { ClusterKey } from '../../shared/io/cluster-key.ts'

const EPOCH_MAX = 2 ** 15 - 2
const FORM = /^(\d{1,16})\.(\d{1,5})\.(\d{1,7})\.(\d{1,10})(?:\.([\w-]{43}))?(?:~([0-9a-f]{8}))?$/

/**
 * All that a node needs to make the same batches of the same lines as another node did. Each request is one epoch of an
 * idempotent producer, so its sequences begin at 0, and no node has to remember the request before.
 */
export type IdempotencyToken = {
  readonly producerId: number
  readonly producerEpoch: number
  /** Partitions of the topic, and the size of a batch. Either may change between a request and its repeat. */
  readonly partitions: number
  readonly batchBytes: number
  /** The beginning of the topic's id. Null: the ticket was given below level 18. */
  readonly topicTag: string | null
}

/** What a ticket that is given now says of its topic. */
export type TopicFacts = Pick<IdempotencyToken, 'partitions' | 'batchBytes' | 'topicTag'>

/**
 * - `write`: the lines are written with the facts of the ticket.
 * - `skip`: nothing is written. Its batches are too large by now, and smaller ones would not be recognised as repeats.
 * - `void`: nothing is written, and the ticket has stored nothing in this topic. The lines can go with another one.
 */
export type TokenUse = 'write' | 'skip' | 'void'

/**
 * The user that a ticket is given to. Its text ends with a proof over the user and the producer id. Without that, another
 * user could guess the id, and fence the producer or have its records dropped as duplicates.
 */
export type TokenOwner = { readonly principal: string; readonly key: ClusterKey }

/** `owner` null: anybody may use the ticket. */
export function idempotencyTokenText(
  { producerId, producerEpoch, partitions, batchBytes, topicTag }: IdempotencyToken,
  owner: TokenOwner | null,
): string {
  const proof = owner === null ? '' : `.${owner.key.prove('ticket', owner.principal, `${producerId}`)}`
  return `${producerId}.${producerEpoch}.${partitions}.${batchBytes}${proof}${topicTag === null ? '' : `~${topicTag}`}`
}

/** `isOwn` is false if the ticket lacks the proof for this owner. */
export function ticketOf(
  text: string,
  owner: TokenOwner | null,
): IdempotencyToken & { readonly isOwn: boolean } {
  const fields = FORM.exec(text) ?? []
  const producerId = Number(fields[1])
  const producerEpoch = Number(fields[2])
  const partitions = Number(fields[3] ?? 0)
  if (partitions === 0 || producerEpoch > EPOCH_MAX || !Number.isSafeInteger(producerId))
    throw new DmqError(
      'INVALID_REQUEST',
      `ticket is ${JSON.stringify(text)}; expected new, or the X-Next-Ticket of the last response`,
    )
  const isOwn = owner?.key.verify(fields[5] ?? '', 'ticket', owner.principal, `${producerId}`) ?? true
  return {
    producerId,
    producerEpoch,
    partitions,
    batchBytes: Number(fields[4]),
    topicTag: fields[6] ?? null,
    isOwn,
  }
}

export function topicTagOf(topicId: string): string {
  return topicId.slice(0, 8)
}

/**
 * Decides what becomes of a request. A first attempt must have the present facts, or its keys would go to other partitions than
 * those of every other producer. A repeat must keep the old ones, or it would not be recognised. Only the client knows which of
 * the two it sends; one that does not say counts as a repeat.
 */
export function useOf(ticket: IdempotencyToken, now: TopicFacts, isFirstAttempt: boolean): TokenUse {
  const isCurrent =
    ticket.partitions === now.partitions &&
    ticket.batchBytes === now.batchBytes &&
    ticket.topicTag === now.topicTag
  if (isFirstAttempt && !isCurrent) return 'void'
  const isTooLarge = ticket.batchBytes > now.batchBytes
  // Its producer id is nobody else's, so a ticket of another topic does no harm if its batches fit.
  if (isOfOtherTopic(ticket, now) && (isTooLarge || ticket.partitions > now.partitions)) return 'void'
  return isTooLarge ? 'skip' : 'write'
}

/** True if the ticket is of another cluster, or of a topic that had this name before. */
export function isOfOtherTopic({ topicTag }: IdempotencyToken, now: TopicFacts): boolean {
  return topicTag !== null && now.topicTag !== null && topicTag !== now.topicTag
}

/** Returns whether the producer of a ticket has an epoch left for another request. */
export function hasSuccessor({ producerEpoch }: IdempotencyToken): boolean {
  return producerEpoch < EPOCH_MAX
}
