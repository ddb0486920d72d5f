/** The headers of a dead letter. All are text. The first six are Kafka's (KIP-1191). */
export const DEAD_LETTER_HEADERS = {
  topic: '__dlq.errors.topic',
  partition: '__dlq.errors.partition',
  offset: '__dlq.errors.offset',
  group: '__dlq.errors.group',
  deliveryCount: '__dlq.errors.delivery.count',
  message: '__dlq.errors.message',
  /** With these two, a redrive knows whether the offset still has the same record. */
  topicId: 'dmq-dlq-topic-id',
  leaderEpoch: 'dmq-dlq-leader-epoch',
  /** The same in two letters of one death, which a crash may bring about. */
  death: 'dmq-dlq-death',
  /** Set if the letter has no whole copy of its record. It says why. */
  omitted: 'dmq-dlq-omitted',
} as const

const NAMES: ReadonlySet<string> = new Set(Object.values(DEAD_LETTER_HEADERS))

export function isDeadLetterHeader({ name }: { readonly name: string }): boolean {
  return NAMES.has(name)
}
