import type { Operation, ResourceType } from 'dmq-wire/security/acl'

/** An operation on all resources of a type. */
export type Right = `${ResourceType}.${Operation}`
type Asked = {
  readonly transactionalId?: string | null
  readonly keyType?: number
  readonly resources?: readonly { readonly resourceType: number }[]
  readonly subscribedTopicNames?: readonly string[] | null
  readonly transactions?: readonly object[]
  readonly markers?: readonly { readonly transactionResult: boolean }[]
}
/** A right that an API needs: always, or for some requests. */
type Needed = Right | readonly [Right, (request: Asked) => unknown]

const inTransaction = ({ transactionalId }: Asked): boolean => typeof transactionalId === 'string'
const forConfigs = (operation: Operation): Needed[] =>
  Object.entries({ TOPIC: [2], GROUP: [32], CLUSTER: [4, 8, 16] }).map(([type, codes]) => [
    `${type as ResourceType}.${operation}`,
    ({ resources = [] }) => resources.some(({ resourceType }) => codes.includes(resourceType)),
  ])

/** By Kafka's documentation, and not from DMQ's source. A mistake here shows as a difference, or as a case that breaks off. */
const NEEDED: Readonly<Record<string, readonly Needed[]>> = {
  Produce: ['TOPIC.WRITE', ['TRANSACTIONAL_ID.WRITE', inTransaction]],
  Fetch: ['TOPIC.READ'],
  ...each('ListOffsets OffsetForLeaderEpoch DescribeTopicPartitions Metadata', 'TOPIC.DESCRIBE'),
  ...each('DeleteRecords DeleteTopics', 'TOPIC.DELETE'),
  DescribeProducers: ['TOPIC.READ'],
  CreateTopics: ['TOPIC.CREATE'],
  CreatePartitions: ['TOPIC.ALTER'],
  DescribeConfigs: forConfigs('DESCRIBE_CONFIGS'),
  ...each('AlterConfigs IncrementalAlterConfigs', ...forConfigs('ALTER_CONFIGS')),

  FindCoordinator: [
    ['GROUP.DESCRIBE', ({ keyType }) => keyType !== 1],
    ['TRANSACTIONAL_ID.DESCRIBE', ({ keyType }) => keyType === 1],
  ],
  ...each('JoinGroup SyncGroup Heartbeat LeaveGroup', 'GROUP.READ'),
  ConsumerGroupHeartbeat: ['GROUP.READ', ['TOPIC.DESCRIBE', request => request.subscribedTopicNames?.length]],
  ...each('DescribeGroups ListGroups', 'GROUP.DESCRIBE'),
  ...each('OffsetFetch ConsumerGroupDescribe', 'GROUP.DESCRIBE', 'TOPIC.DESCRIBE'),
  OffsetCommit: ['GROUP.READ', 'TOPIC.READ'],
  OffsetDelete: ['GROUP.DELETE', 'TOPIC.READ'],
  DeleteGroups: ['GROUP.DELETE'],
  ShareGroupHeartbeat: ['GROUP.READ', ['TOPIC.DESCRIBE', request => request.subscribedTopicNames?.length]],
  ...each('ShareGroupDescribe DescribeShareGroupOffsets', 'GROUP.DESCRIBE', 'TOPIC.DESCRIBE'),
  ...each('ShareFetch ShareAcknowledge', 'GROUP.READ'),
  AlterShareGroupOffsets: ['GROUP.READ', 'TOPIC.READ'],
  DeleteShareGroupOffsets: ['GROUP.DELETE', 'TOPIC.READ'],

  InitProducerId: [
    ['TRANSACTIONAL_ID.WRITE', inTransaction],
    ['TOPIC.WRITE', request => !inTransaction(request)],
  ],
  AddPartitionsToTxn: [
    'TRANSACTIONAL_ID.WRITE',
    'TOPIC.WRITE',
    ['CLUSTER.CLUSTER_ACTION', request => request.transactions],
  ],
  AddOffsetsToTxn: ['TRANSACTIONAL_ID.WRITE', 'GROUP.READ'],
  TxnOffsetCommit: ['TRANSACTIONAL_ID.WRITE', 'GROUP.READ', 'TOPIC.READ'],
  EndTxn: ['TRANSACTIONAL_ID.WRITE'],
  // Either will do for any marker. So that both are tried, each goes with one outcome.
  WriteTxnMarkers: [
    ['CLUSTER.ALTER', ({ markers }) => !markers?.[0]?.transactionResult],
    ['CLUSTER.CLUSTER_ACTION', ({ markers }) => markers?.[0]?.transactionResult],
  ],
  DescribeTransactions: ['TRANSACTIONAL_ID.DESCRIBE', 'TOPIC.DESCRIBE'],
  ListTransactions: ['TRANSACTIONAL_ID.DESCRIBE'],

  ...each(
    'DescribeCluster DescribeLogDirs DescribeQuorum ListPartitionReassignments DescribeAcls DescribeUserScramCredentials',
    'CLUSTER.DESCRIBE',
  ),
  ...each(
    'AddRaftVoter RemoveRaftVoter UnregisterController AlterReplicaLogDirs UnregisterBroker UpdateFeatures ElectLeaders AlterPartitionReassignments CreateAcls DeleteAcls AlterUserScramCredentials',
    'CLUSTER.ALTER',
  ),
  ...each('DescribeClientQuotas ListConfigResources', 'CLUSTER.DESCRIBE_CONFIGS'),
  AlterClientQuotas: ['CLUSTER.ALTER_CONFIGS'],
}

/** Rights without which a request is still done, so that it cannot be sent twice. They only show more. */
const BESIDE: Readonly<Record<string, readonly Right[]>> = {
  CreateTopics: ['TOPIC.DESCRIBE_CONFIGS'],
  ...each('ConsumerGroupHeartbeat ShareGroupHeartbeat', 'TOPIC.DESCRIBE'),
  // Without it the epoch of the session still counts up.
  ...each('ShareFetch ShareAcknowledge', 'TOPIC.READ'),
}

function each<N extends Needed>(apis: string, ...needed: N[]): Record<string, N[]> {
  return Object.fromEntries(apis.split(' ').map(api => [api, needed]))
}

/** A user has the name of its rights. */
const userWith = (rights: readonly Right[]): string => [...new Set(rights)].sort().join('-') || 'none'
const toDescribe = (right: Right): Right => right.replace(/\..*/, '.DESCRIBE') as Right

export const ADMIN = 'admin'
export const passwordOf = (user: string): string => `${user}-secret`

/** Returns the user with the least rights for a request, and those that lack one of them: wholly, or but for DESCRIBE. */
export function usersFor(
  api: string,
  request: object,
): { readonly least: string; readonly lesser: string[] } {
  const needed = (NEEDED[api] ?? []).flatMap(one =>
    typeof one === 'string' ? one : one[1](request) ? one[0] : [],
  )
  return usersOf(api, needed)
}

function usersOf(api: string, needed: readonly Right[]): ReturnType<typeof usersFor> {
  const lesser = needed.flatMap(lacking => {
    const others = needed.filter(right => right !== lacking)
    return [
      userWith(others),
      ...(toDescribe(lacking) === lacking ? [] : [userWith([...others, toDescribe(lacking)])]),
    ]
  })
  return { least: userWith([...needed, ...(BESIDE[api] ?? [])]), lesser }
}

/** Returns all users that {@link usersFor} may name, each with its rights. */
export function allUsers(): Map<string, Right[]> {
  const names = Object.entries(NEEDED).flatMap(([api, all]) =>
    choicesOf(all).flatMap(needed => Object.values(usersOf(api, needed)).flat()),
  )
  return new Map(names.map(name => [name, name === 'none' ? [] : (name.split('-') as Right[])]))
}

/** Returns each set of rights that some request may need. */
function choicesOf([first, ...rest]: readonly Needed[]): Right[][] {
  if (first === undefined) return [[]]
  return choicesOf(rest).flatMap(others =>
    typeof first === 'string' ? [[first, ...others]] : [others, [first[0], ...others]],
  )
}
