import { NO_UTF8 } from './frames.ts'

export const TOPICS = ['prey', 'prey', 'prey', 'compacted', 'made', 'made-too', '__consumer_offsets']
const GROUPS = ['one', 'two', 'three', 'four']
const OWNERS = ['first', 'second', 'third']
const CONFIGS = [
  ...['cleanup.policy', 'retention.ms', 'segment.bytes', 'min.insync.replicas', 'log.cleanup.policy'],
  ...['min.cleanable.dirty.ratio', 'leader.replication.throttled.rate'],
]

/** Values that get a request past the first checks, by the end of the path of their field. The first row that fits counts. */
export const PLAUSIBLE: readonly (readonly [path: RegExp, values: readonly unknown[]])[] = [
  // The topics that get most batches must stay, and keep their followers.
  [
    /(DeleteTopics|AlterPartitionReassignments).*(name|topicNames)$/,
    ['made', 'made-too', '__transaction_state'],
  ],
  [/(configs\.name|configurationKeys)$/, CONFIGS],
  [/configs\.value$/, ['1', '2', '0.5', 'compact', 'delete', '1048576', '9223372036854775807']],
  [/(protocols\.name|protocolName|serverAssignor)$/, ['range']],
  [/protocolType$/, ['consumer']],
  [/resourceType$/, [2, 2, 4]],
  [/resourceName$/, [...TOPICS, '', '101']],
  [/(\.name|\.topic|[tT]opicNames?)$/, TOPICS],
  [/Regex$/, ['', 'pr.*', '(p*)*y']],
  [/(groupIds?|groups|groupsNames)$/, GROUPS],
  [/transactionalIds?$/, OWNERS],
  [/memberId$/, ['']],
  [/entityType$/, ['client-id', 'user']],
  [/ops\.key$/, ['producer_byte_rate', 'request_percentage']],
  [/feature$/, ['dmq.metadata.version', 'dmq.constructor']],
  [/(brokerIds?|replicas)$/, [101, 102, 103]],
  [/(LeaderEpoch|lastFetchedEpoch|generationId|producerId|producerEpoch)$/, [-1]],
  [/memberEpoch$/, [0]],
  [/sessionTimeoutMs$/, [6_000]],
  [/transactionTimeoutMs$/, [100, 60_000]],
  [/Ms$/, [10]],
  [/[mM]axBytes$/, [100_000]],
  [/acks$/, [-1, 1]],
  [/timestamp$/, [-3, -2, -1, 0, 2]],
  [/(numPartitions|replicationFactor|count)$/, [-1, 1, 3, 4]],
]

const TEXT_BYTES_MAX = 32_767

export const HOSTILE_TEXTS: readonly string[] = [
  ...['', ' ', '.', '..', '/', '%', '../brokers/101', 'a?b#c', '\0', '\r\n', '"\\', '😀', NO_UTF8],
  ...['__proto__', 'constructor', 'toString', 'throttle', '-1', 'NaN', '1e999', '(a{99}){99}'],
  ...['x'.repeat(249), 'x'.repeat(250), 'x'.repeat(5_000), '😀'.repeat(8_191)],
  ...['x', '\0', ',', NO_UTF8].map(character => character.repeat(TEXT_BYTES_MAX)),
]

/** No small positive number: as a quota it would rightly hold up every client. */
export const HOSTILE_FRACTIONS = [Number.NaN, Number.POSITIVE_INFINITY, -1, 0, 1e15, Number.MAX_VALUE]

export function hostileNumbers(bits: number): number[] {
  const half = 2 ** (bits - 1)
  return [-half, -7, -2, -1, 0, 1, 3, 7, half / 2, half - 1, half - 1]
}
