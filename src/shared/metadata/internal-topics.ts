import { AUDIT_TOPIC } from '../security/audit-event.ts'

export { AUDIT_TOPIC }

/** Topic that keeps consumer groups and their offsets. */
export const GROUPS_TOPIC = '__consumer_offsets'
/** Topic that keeps transactions. */
export const TRANSACTIONS_TOPIC = '__transaction_state'
/** Topics that storage nodes create when they need them. Only storage nodes write to them. */
export const INTERNAL_TOPICS: ReadonlySet<string> = new Set([GROUPS_TOPIC, TRANSACTIONS_TOPIC, AUDIT_TOPIC])
/** Partitions of the coordinators' topics. This number never changes: it decides which partition keeps an id. */
export const INTERNAL_PARTITIONS = 50
/** Replicas of an internal topic, if there are so many storage nodes. */
export const INTERNAL_REPLICAS = 3

export function internalPartitions(topic: string): number {
  return topic === GROUPS_TOPIC || topic === TRANSACTIONS_TOPIC ? INTERNAL_PARTITIONS : 1
}

/** Returns `min.insync.replicas` of an internal topic: with fewer than three replicas, groups go on while one node is away. */
export function internalMinIsr(replicas: number): number {
  return replicas < INTERNAL_REPLICAS ? 1 : 2
}

/** Returns the partition that keeps a group or a transactional id: by Java's `String.hashCode`, without its sign, as Kafka's tools find it. */
export function partitionOfId(id: string, partitions: number): number {
  let hash = 0
  for (let i = 0; i < id.length; i++) hash = (Math.imul(31, hash) + id.charCodeAt(i)) | 0
  return (hash === -(2 ** 31) ? 0 : Math.abs(hash)) % partitions
}
