/** `same error`: both refuse with the same code. `Kafka fails`: it answers UNKNOWN_SERVER_ERROR. `null at Kafka`: the field is null there, or lies in one that is. */
export type Circumstance = 'same error' | 'Kafka fails' | 'null at Kafka'

/** A difference from Apache Kafka that stays. */
export type KnownDifference = {
  /** What DMQ does. */
  readonly what: string
  /** What Kafka does, and why DMQ does not. */
  readonly why: string
  /** It shows only where there are rights. */
  readonly needsRights?: true
  /** Patterns for `case / step`, and for the paths of its fields. What is left out fits all. */
  readonly where: readonly {
    readonly steps?: RegExp
    readonly paths?: RegExp
    readonly when?: Circumstance
    /** Only for a user that lacks a right. */
    readonly isRefused?: true
  }[]
}

const RELEASED =
  'Kafka rejects these. Earlier releases of DMQ accepted them, so applications may rely on that'

/** All of them. The page on compatibility has the same rows. */
export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  {
    what: '`flush.messages` is 1 and `flush.ms` is 0, and other values have no effect',
    why: 'Every record is synced before it is acknowledged, with `acks=1` too',
    where: [{ steps: /DescribeConfigs/, paths: /configs\[flush\.(ms|messages)\]\.value$/ }],
  },
  {
    what: 'The cluster has no `min.insync.replicas` until one is set. Until then the default is 2 for a partition with three or more replicas',
    why: 'Kafka sets 1 for the cluster when it is formatted. With 1, `acks=all` can mean one disk',
    where: [{ steps: /DescribeConfigs/, paths: /configs\[min\.insync\.replicas\]\.configSource$/ }],
  },
  {
    what: 'ListOffsets finds the record with the largest timestamp (`-3`) in the bucket of a tiered topic too',
    why: 'Kafka looks only at the local log, so its answer changes with each eviction',
    where: [{ steps: /^tiered storage.*: -3 (when all is evicted|after a deletion)/ }],
  },
  {
    what: '`min.cleanable.dirty.ratio` is described as it was given',
    why: 'Kafka describes it as Java prints it: `1.0` for `1`, `0.5` for `0.50`. A program that compares the texts then sees a change',
    where: [
      {
        steps: /^read back: configs of topics .*: share(0|1|0\.50|0\.0001|1e-7), /,
        paths: /^min\.cleanable\.dirty\.ratio$/,
      },
    ],
  },
  {
    what: 'More partitions than the limit of a request are refused with `INVALID_PARTITIONS`',
    why: 'Kafka has another limit, and says `POLICY_VIOLATION`',
    where: [{ steps: /CreateTopics \d+: too many partitions/, paths: /errorCode$/ }],
  },
  {
    what: 'The base offset that a producer gives to a batch is overwritten',
    why: RELEASED,
    where: [{ steps: /^broken batches.*: a base offset$/ }],
  },
  {
    what: 'A compressed batch is refused if bytes follow its compressed data, if it fails the content checksum of LZ4, or if a record is longer than it declares',
    why: 'Kafka stores these, and some consumers stop at them',
    where: [
      {
        steps:
          /^content of batches, .*: (with bytes behind it|in two parts|a length that is too small|with a wrong last byte)$/,
      },
    ],
  },
  {
    what: 'A batch that cannot be decompressed, or whose compressed records have wrong offset deltas, gets `INVALID_RECORD` with the reason. Uncompressed records with wrong deltas are numbered again',
    why: 'Kafka fails with `UNKNOWN_SERVER_ERROR`. It stores wrong deltas of uncompressed records, and consumers then see wrong offsets',
    where: [{ when: 'Kafka fails', steps: /^(content of|broken) batches, / }],
  },
  {
    what: 'Bytes behind a batch that are not a batch are refused',
    why: 'Kafka drops them without a word',
    where: [{ steps: /^broken batches.*: bytes behind the batch$/ }],
  },
  {
    what: 'Old versions are served where only newer ones should be: ListOffsets with the times -3 to -5, OffsetCommit 8 by a member of KIP-848',
    why: RELEASED,
    where: [
      { steps: /^ListOffsets [1-8], .*: time -[345] in/ },
      { steps: /to another \/ OffsetCommit 8: member "[ab]"/, paths: /errorCode$/ },
    ],
  },
  {
    what: 'CreateTopics takes a replica assignment together with a matching partition count and replication factor. Topics may have a `segment.bytes` below 1 MiB, `compression.gzip.level=0`, and a `min.compaction.lag.ms` above `max.compaction.lag.ms`',
    why: RELEASED,
    where: [
      { steps: /CreateTopics \d+: assignments and (numbers|a factor)/ },
      { steps: /^values of segment\.bytes/, paths: /^"(14|23)"$/ },
      { steps: /^values of compression\.gzip\.level/, paths: /^"0"$/ },
      { steps: /: lags that contradict each other$/, paths: /errorCode$/ },
    ],
  },
  {
    what: 'Requests may leave out or leave empty: the protocol in SyncGroup 5, the rack and member id in ConsumerGroupHeartbeat, the name in a quota. Any name of client software is taken. The only member of a group may change its protocol',
    why: RELEASED,
    where: [
      { steps: /SyncGroup 5: without its protocol$/ },
      { steps: /ConsumerGroupHeartbeat \d: (an empty rack|no member id)$/ },
      { steps: /AlterClientQuotas \d: of an empty name$/ },
      { steps: /ApiVersions \d: software/ },
      { steps: /JoinGroup \d: the only member, with another protocol$/ },
    ],
  },
  {
    what: 'A batch that is repeated after its transaction has ended is answered as a repeat, and not stored',
    why: 'Kafka refuses it. Its producer has given it up by then',
    where: [{ steps: /Produce \d+: repeated late$/ }],
  },
  {
    what: 'A marker of WriteTxnMarkers for a producer that has no transaction open is checked and answered, and not stored',
    why: 'Kafka stores it, where it ends nothing. DMQ has logs that only its nodes may write',
    where: [{ steps: /markers that end nothing$/, paths: /offset$/ }],
  },
  {
    what: 'What a request names twice is answered twice. A partition twice in ListOffsets is served, a type twice in a quota is refused, and Metadata serves names beside ids',
    why: 'Kafka answers once, refuses, or drops one, by the API. Clients send each thing once',
    where: [
      {
        steps: /(Fetch|CreateTopics|DeleteTopics|CreatePartitions|DeleteGroups) \d+: .*twice$/,
        paths: / again 2\]/,
      },
      {
        steps:
          /ListOffsets \d+: a partition twice$|DeleteTopics 6: by name, and by id$|Metadata \d+: one by id, one by name$/,
      },
      { steps: /AlterClientQuotas \d: of a type twice$|\["nobody","nobody"\]$/ },
    ],
  },
  {
    what: 'Beside an error code, fields that mean nothing then may have other values: offsets, authorized operations, brokers, the results of single features',
    why: 'Clients do not read them. Leader hints and the errors of single records are as in Kafka',
    where: [
      {
        when: 'same error',
        steps: /\/ (Produce|Fetch) /,
        paths: /\.(logStartOffset|highWatermark|lastStableOffset|abortedTransactions)$/,
      },
      { when: 'same error', paths: /\.topicAuthorizedOperations$/ },
      { when: 'same error', steps: /\/ (DescribeCluster|DescribeTransactions|UpdateFeatures) / },
    ],
  },
  {
    what: 'A request that makes no sense gets the error that says so, or is served: an unknown codec, operation or isolation level, a topic without name and id, an empty transactional id, an empty id of a share group',
    why: 'Kafka fails with `UNKNOWN_SERVER_ERROR`, or with an error that clients would retry for ever',
    where: [
      { when: 'Kafka fails', steps: /: (an unknown (codec|operation|isolation level))$/ },
      { steps: /Metadata \d+: neither$/ },
      { steps: /Share(Fetch|Acknowledge) \d: an empty group id$/ },
      { steps: /in a transaction \/ Produce 12: no id$/, paths: /errorCode$/ },
    ],
  },
  {
    what: 'A repeated batch is answered without a time of append, and DescribeProducers tells when the broker has stored the last batch',
    why: 'Kafka gives the time of the last record for both, which the client has chosen',
    where: [
      {
        steps: /(idempotent producers|in a transaction|compression\.type).* \/ Produce/,
        paths: /logAppendTimeMs$/,
      },
      { steps: /DescribeProducers/, paths: /lastTimestamp$/ },
    ],
  },
  {
    what: 'The search for the largest time finds no deleted record',
    why: 'Kafka names one while its segment is still there. Nobody can read it',
    where: [{ steps: /ListOffsets 7: time -3, after all/ }],
  },
  {
    what: 'A topic that is only validated has no id',
    why: 'Kafka makes one up, which the topic will not get',
    where: [{ steps: /CreateTopics 7: .*to validate$/, paths: /hasId$/ }],
  },
  {
    what: 'In `dmq/testing`, a fetch that asks for a session gets none',
    why: 'Faults and the list of requests go by the topics that each fetch names. The protocol allows it. Storage nodes give sessions',
    where: [{ steps: /asks for a session$/, paths: /^hasSession$/ }],
  },
  {
    what: 'A follower serves only clients that name a rack, and sends them to the leader for offsets that it does not have',
    why: 'Kafka serves any client there, and says `OFFSET_OUT_OF_RANGE`. Clients ask the leader after both',
    where: [{ steps: /Fetch 1[56]: at a follower$|at the follower, past the end$/ }],
  },
  {
    what: 'A static leader that comes back with JoinGroup 5 to 8 is told no leader. When a rebalance is abandoned, DescribeGroups still shows the last assignments',
    why: 'Kafka names the old member id; either way that member does not assign again. Members of a cooperative group still read what they had',
    where: [{ steps: /JoinGroup 5: after a restart$/, paths: /^leader$/ }],
  },
  {
    what: 'A group of KIP-848 gets its new assignment with each change: it is never `Assigning`, and has no `consumer.assignment.interval.ms`. It is `Stable` while a static member is away',
    why: 'Kafka assigns at the next heartbeat, and says `Reconciling` meanwhile. Members are told the same',
    where: [
      { steps: /while it is away$/, paths: /groupState$/ },
      { steps: /^configs of groups/, paths: /consumer\.assignment\.interval/ },
    ],
  },
  {
    what: 'A member of KIP-848 is told its assignment with every heartbeat, until it has reported it as owned',
    why: 'Kafka tells it once. If that answer is lost, the group waits for the member until its rebalance timeout',
    where: [{ steps: /ConsumerGroupHeartbeat/, paths: /^assignment\b/, when: 'null at Kafka' }],
  },
  {
    what: 'Share groups take wider ranges: locks of 1 s to 12 h, 1 to 1,000 deliveries, and 1 to 10,000 locks in a partition. They have the configs `share.release.backoff.*` and `dmq.share.*`',
    why: 'Jobs take longer than a minute, and are tried more than ten times. The backoff has the names of KIP-1395',
    where: [
      {
        steps: /^configs of share groups .*(limit=(1|11)|locks=(99|4001)|duration\.ms=60001)$/,
        paths: /errorCode$/,
      },
      { steps: /^configs of groups/, paths: /configs\[(dmq\.share|share\.release\.backoff)\./ },
    ],
  },
  {
    what: 'A record that a member acknowledges and does not hold gets `INVALID_RECORD_STATE`, also if it was never delivered',
    why: 'Kafka says `INVALID_REQUEST` for an offset behind those in flight, unless none is. After a reset the request may well have been right',
    where: [{ steps: /ShareAcknowledge \d: a record that does not exist$/, paths: /errorCode$/ }],
  },
  {
    what: 'A group that never had members ends with its last offset',
    why: 'In Kafka it lasts until the next sweep, ten minutes at most',
    where: [{ steps: /loses its last offset \/ DescribeGroups/, paths: /groupState$/ }],
  },
  {
    what: 'There are no groups of Streams (KIP-1071), client telemetry, UnregisterController, or APIs that only the nodes of Kafka use among themselves. The features are `dmq.metadata.version`, `group.version` 1, `share.version` 2 and `transaction.version` 2, of which the last three cannot be lowered',
    why: 'They are not built. Kafka Streams works with classic groups, which is its default',
    where: [
      {
        steps: /ApiVersions \d: ordinary$/,
        paths: /Features\[((dmq\.)?metadata|kraft|streams|eligible\.leader\.replicas)\.version\]/,
      },
      { steps: /ShareGroupState(Summary)? \d: one$/, paths: /^results/ },
      { steps: /UnregisterController 0: one$/, paths: /^errorCode$/ },
      { steps: /ApiVersions 3: ordinary$/, paths: /^supportedFeatures/ },
      { steps: /ApiVersions \d: ordinary$/, paths: /^supportedFeatures.*minVersion$/ },
      { steps: /^configs of groups/, paths: /configs\[streams\./ },
    ],
  },
  {
    what: 'A client that tries to log in at a listener without SASL is refused, and its connection is closed',
    why: 'Kafka refuses it too, and keeps the connection. Clients give up then',
    where: [{ steps: /where nobody logs in \/ SaslAuthenticate/ }],
  },
  {
    what: 'Authorization comes first. A request that is both unauthorized and invalid gets the authorization error, under the name that it gave. An unknown type of resource counts as the cluster',
    why: 'Kafka checks some forms before the permissions. Neither does what was asked',
    where: [
      {
        isRefused: true,
        steps:
          /(twice|no value|delete an unknown one|name and id|with another name|format 3|"__cluster_metadata"(, to validate)?)$/,
      },
      { isRefused: true, steps: /ShareGroupHeartbeat 1: (an empty|a long) member id$/ },
      { steps: /Configs \d: (type [03]|an unknown type)$/, paths: /errorCode$/ },
    ],
    needsRights: true,
  },
  {
    what: 'To name a topic for dead letters needs WRITE on that topic',
    why: 'Kafka asks only for ALTER_CONFIGS on the group. That would let its holder write to any topic that takes dead letters',
    where: [
      { steps: /^configs of share groups .*topic\.name=(dlq\.)?letters$/, paths: /errorCode$/ },
      { steps: /^configs of share groups .*: as set$/, paths: /\[errors\.deadletterqueue\.topic\.name\]/ },
    ],
    needsRights: true,
  },
  {
    what: 'With ACLs, a share session gets `UNKNOWN_TOPIC_ID` for a topic that does not exist, and AlterShareGroupOffsets does not tell the id of a topic that it refuses',
    why: 'Kafka fails with `UNKNOWN_SERVER_ERROR` for the whole request, and tells the id',
    where: [
      { when: 'Kafka fails', steps: /Share(Fetch|Acknowledge) \d: an unknown topic$/ },
      { isRefused: true, steps: /\/ AlterShareGroupOffsets /, paths: /topicId$/ },
    ],
    needsRights: true,
  },
  {
    what: 'Quotas for addresses, and for the rate of changes, are refused',
    why: 'They would have no effect',
    where: [{ steps: /AlterClientQuotas \d: (of an address|for mutations)$/, paths: /errorCode$/ }],
  },
]
