import { brokerNameOf } from './cluster-config.ts'
import { TIMING_SETTINGS } from './group-timing.ts'
import { GROUP_HEARTBEAT, GROUP_SESSION } from './own-config.ts'
import type { SHARE_CONFIG } from './share-config.ts'
import { SHARE_DEFAULTS } from './share-config.ts'

const NO_COPY_LAG = 'No effect: records are uploaded in segments of 64 MiB, or after an hour.'
const NO_LIST = 'No effect: the reassignment throttle applies to all replicas that reassignments add.'

/** Purpose of each config, in a sentence: consoles show it beside the value. */
const OF_TOPICS: Readonly<Record<string, string>> = {
  'cleanup.policy':
    'delete: retention deletes old records. compact: log compaction keeps the latest record of each key. Both may be given, or neither.',
  'compression.gzip.level': 'The level at which the leader compresses with gzip.',
  'compression.lz4.level': 'No effect: the leader has one level for lz4.',
  'compression.type':
    'producer: batches keep the compression of their producer. Otherwise the leader recompresses them with this codec, which costs CPU.',
  'compression.zstd.level': 'The level at which the leader compresses with zstd.',
  'delete.retention.ms': 'How long compaction retains a tombstone (a record with a null value).',
  'errors.deadletterqueue.group.enable': 'true: share groups may write their dead letters to this topic.',
  'dmq.schedule.target': 'A topic: each record waits here until it is due, and is then appended there.',
  'dmq.queue.outputs':
    'In the schedule of a queue: the topics to which its jobs have published, or * if those are many. A copy of the schedule waits for them.',
  'dmq.queue.topic':
    'In the schedule of a queue: the topic whose events become its jobs, if that has another name.',
  'dmq.copy.ends':
    'In a restored topic: the ends of its partitions at its promotion. A queue that had read further goes back to them.',
  'dmq.copy.lineage':
    'In a restored topic: the id of its original. By that its queues go on where they were, and do not read it from its start.',
  'dmq.retention.from':
    'arrival: retention.ms counts from the arrival of a record at a replica, if its timestamp is earlier. timestamp: only from that, as in Kafka.',
  'dmq.retention.wait.for':
    'A share group: retention.ms deletes no record that it has not finished. It waits for subscriptions without this.',
  'file.delete.delay.ms': 'No effect: files are deleted when nobody reads them any more.',
  'flush.messages': 'No effect: every record is flushed to disk (fsync) before it is acknowledged.',
  'flush.ms': 'No effect: every record is flushed to disk (fsync) before it is acknowledged.',
  'follower.replication.throttled.replicas': NO_LIST,
  'index.interval.bytes': 'No effect: all indexes have the same density.',
  'dmq.copy.of': 'Set by dmq copy: the topic is read-only for producers until dmq topic promote.',
  'dmq.schema.registry':
    'true: _schemas belongs to the schema registry of DMQ, and clients cannot write to it.',
  'confluent.key.schema.validation':
    'true: records are refused unless their key has the id of a schema of its subject.',
  'confluent.key.subject.name.strategy': 'Which subjects count for the validation of keys.',
  'confluent.value.schema.validation':
    'true: records are refused unless their value has the id of a schema of its subject.',
  'confluent.value.subject.name.strategy': 'Which subjects count for the validation of values.',
  'dmq.validate.compressed.batches':
    'false: compressed batches are stored without being decompressed. That saves CPU, but a corrupt batch stops consumers.',
  'internal.segment.bytes': 'No effect: segment.bytes itself accepts small values.',
  'leader.replication.throttled.replicas': NO_LIST,
  'local.retention.bytes': 'How many bytes of a tiered partition stay on the disk; -2: as retention.bytes.',
  'local.retention.ms': 'How long the records of a tiered topic stay on the disk; -2: as retention.ms.',
  'max.compaction.lag.ms': 'The age at which records are compacted, whatever the dirty ratio.',
  'max.decompressed.message.bytes':
    'The maximum size of a record in a compressed batch after decompression, in bytes.',
  'max.message.bytes': 'The maximum size of a record batch, in bytes, as compressed by its producer.',
  'message.timestamp.after.max.ms':
    "Records are rejected if their timestamp is further ahead of the broker's clock.",
  'message.timestamp.before.max.ms':
    "Records are rejected if their timestamp is further behind the broker's clock.",
  'message.timestamp.type':
    'CreateTime: the producer sets the timestamp of a record. LogAppendTime: the leader sets it when it appends the record.',
  'min.cleanable.dirty.ratio':
    'A log is compacted when this fraction of it is dirty (written since the last compaction).',
  'min.compaction.lag.ms': 'The minimum age of a record before it may be compacted.',
  'min.insync.replicas':
    'Writes with acks=all are rejected while the ISR has fewer replicas. The default is 2 with three or more replicas.',
  preallocate: 'No effect: the journal is always preallocated.',
  'remote.copy.lag.bytes': NO_COPY_LAG,
  'remote.copy.lag.ms': NO_COPY_LAG,
  'remote.log.copy.disable':
    'true: nothing more is uploaded or evicted. What is in the bucket can be read, and expires.',
  'remote.log.delete.on.disable':
    'true: remote.storage.enable may be switched off, which deletes what is in the bucket.',
  'remote.storage.enable': 'true: old records are kept in the bucket of the storage nodes (tiered storage).',
  'retention.bytes':
    'The maximum size of a partition before retention deletes its oldest records; -1: no limit.',
  'retention.ms': 'Records are deleted when they are older than this retention time; -1: no limit.',
  'segment.bytes': 'A log segment is rolled at about this size. Retention deletes whole segments.',
  'segment.index.bytes': 'No effect: an index is as long as its segment needs.',
  'segment.jitter.ms': 'No effect: segments are rolled without jitter.',
  'segment.ms': 'The age at which a log segment is rolled.',
  'unclean.leader.election.enable':
    'Whether an out-of-sync replica may be elected leader when no other is left. That can lose records.',
}

const OF_BROKERS: Readonly<Record<string, string>> = {
  'advertised.listeners': 'Where clients are told to find this broker.',
  'auto.create.topics.enable': 'Whether a topic is created when a client first names it.',
  'broker.id': 'The number of this broker.',
  'broker.rack': 'Replicas of a partition are spread over racks.',
  'connections.max.reauth.ms':
    'A client with SASL has to log in again after this time; 0: only when its token expires.',
  'default.replication.factor':
    'The replication factor of a topic that is created without one; lower if the cluster has fewer hosts.',
  'errors.deadletterqueue.auto.create.topics.enable':
    'true: a missing topic for dead letters is created when the first letter is due.',
  'errors.deadletterqueue.topic.name.prefix':
    'Dead letters are written only to topics whose names begin so. Empty: to any.',
  'follower.replication.throttled.rate':
    'Bytes per second that a broker may receive for partitions that move to it.',
  ...Object.fromEntries(
    TIMING_SETTINGS.flatMap(({ own, usual, min, max }) => [
      [usual, `The default of ${own} for groups.`],
      [min, `The lowest ${own} that a group may have.`],
      [max, `The highest ${own} that a group may have.`],
    ]),
  ),
  'group.max.session.timeout.ms':
    'The longest session timeout that a member of a consumer group may ask for.',
  'group.max.size': 'The largest number of members that a group of the classic protocol may have.',
  'group.min.session.timeout.ms':
    'The shortest session timeout that a member of a consumer group may ask for.',
  'group.share.max.share.sessions': 'The largest number of share sessions at one broker.',
  ...Object.fromEntries(
    Object.entries(SHARE_DEFAULTS).map(([name, ofGroup]) => [
      name,
      `The default of ${ofGroup} for share groups.`,
    ]),
  ),
  'group.share.max.size': 'The largest number of members that a share group may have.',
  'inter.broker.protocol.version': 'The release of Apache Kafka whose APIs are served.',
  'leader.replication.throttled.rate':
    'Bytes per second that a broker may send for partitions that move away.',
  'log.dirs': 'The folder of the records.',
  'log.retention.check.interval.ms': 'The time between two looks for records that retention deletes.',
  'node.id': 'The number of this broker.',
  'num.partitions': 'The number of partitions of a topic that is created without one.',
  'offset.metadata.max.bytes': 'The maximum size of the metadata that a consumer may commit with an offset.',
  'offsets.retention.minutes':
    'How long the committed offsets of a group are retained after its last member left and its last commit. Unless this is set, an offset also stays while it lies within its log.',
  'offsets.topic.num.partitions': 'Partitions of the topic in which groups are kept.',
  'transaction.max.timeout.ms': 'The longest transaction timeout that a producer may ask for.',
  'transaction.state.log.num.partitions': 'Partitions of the topic in which transactions are kept.',
}

const OF_SHARE_GROUPS: Readonly<Record<keyof typeof SHARE_CONFIG, string>> = {
  'dmq.share.fair': "true: the keys of a queue share its workers' slots.",
  'dmq.share.max.jobs.per.key':
    'In a queue, a send is refused if its key has this number of unfinished jobs; 0: no limit.',
  'dmq.share.rate.per.key': 'In a queue, the rate limit of each key, such as 10/s. Empty: no limit.',
  'dmq.share.dead.holds.key': 'In a queue with order by key, no job begins behind a dead one with its key.',
  'dmq.share.dead.max': 'How many dead jobs a queue keeps. 0: all.',
  'dmq.share.dead.ms': 'How long a queue keeps a dead job. 0: until it is retried or removed.',
  'dmq.share.stalls.max':
    'The maximum number of stalls in a row, after which a job of a queue is dead. It is never above the attempts of the queue. 0: those.',
  'dmq.share.dead.usual': 'Up to this number of dead jobs raise no alert, and are no finding.',
  'dmq.share.history.max': 'How many completed jobs are kept. Each stays for a minute at least.',
  'dmq.share.history.ms': 'How long a completed job is kept. Each stays for a minute at least.',
  'dmq.share.bullmq':
    'Whether commands and the console show the queue as one of BullMQ. guess: if it has 100 attempts or an escaped name. Creating or changing the queue stores that guess.',
  'dmq.share.bullmq.db':
    'The connection.db of the first BullMQ program that has used the queue. Programs with another are refused. -1: there was none yet.',
  'dmq.share.from':
    'When a queue was created, and with which event it has begun. It cannot be changed: a replay reads events again.',
  'dmq.share.where': 'Only the events that match these comparisons become jobs.',
  'dmq.share.key.by': "The field of an event's value that is the key of its job. Empty: the record's key.",
  'dmq.share.dlq.older':
    'True: the dead-letter topic of the queue was there before it, and stays when the queue is deleted.',
  'dmq.share.topic.older':
    'True: the topic with the name of the queue was there before it, and stays when the queue is deleted.',
  'dmq.share.direct':
    'true: these are the configs of a queue, and not of a share group. Only the creation of a queue sets it.',
  'dmq.share.tracked': 'Older releases have set it. It has no effect.',
  'dmq.share.limits.pinned':
    'true: createQueue and dmq queue create leave the rate and the limits of running jobs as they are.',
  'dmq.share.max.running':
    'The most jobs that run at a time, in all workers together. It is shared out among the partitions, and must leave one to each. 0: no limit.',
  'dmq.share.max.running.per.key': 'The most jobs with one key that run at a time. 0: no limit.',
  'dmq.share.rate':
    'The most jobs that begin in a time, such as 100/1m. It is shared out among the partitions. Empty: no limit.',
  'dmq.share.rate.burst':
    'How many jobs of the rate may begin at once after a pause. 0: as many as the rate allows in 100 ms, and at least one.',
  'dmq.share.migrates':
    'True: the group has been a queue of release 0.8 or earlier, and becomes one of this release as soon as its topic can be read.',
  'dmq.share.order': 'key: a record waits while an earlier one with its key is unfinished.',
  'dmq.share.paused': 'true: no records are delivered. Those that are running can still be acknowledged.',
  'errors.deadletterqueue.copy.record.enable':
    'true: a dead letter has the key, value and headers of its record.',
  'errors.deadletterqueue.topic.name':
    'The topic for dead letters. Without one, a record that dies is dropped.',
  'share.assignment.interval.ms': 'No effect: partitions are assigned at once.',
  'share.auto.offset.reset': 'Where the group begins in a partition that it has not read yet.',
  'share.delivery.count.limit': 'The maximum number of delivery attempts of a record.',
  'share.heartbeat.interval.ms': 'The pause between the heartbeats of a member of this share group.',
  'share.isolation.level': 'read_committed: records of open and aborted transactions are not delivered.',
  'share.partition.max.record.locks': 'The most records of a partition that are acquired at a time.',
  'share.record.lock.duration.ms':
    'A record that is not acknowledged or renewed within this time is delivered again.',
  'share.release.backoff.max.ms':
    'The longest exponential backoff. If it is not set, it is never below the first backoff.',
  'share.release.backoff.mode':
    'How long a released record waits: not at all, for a fixed time, or twice as long each time.',
  'share.release.backoff.ms': 'The first backoff. Up to 20 % of jitter is added to each.',
  'share.renew.acknowledge.enable': 'false: locks cannot be renewed.',
  'share.session.timeout.ms': 'A member of this share group that is silent for so long is removed.',
}

const ALL: ReadonlyMap<string, string> = new Map([
  ...Object.entries(OF_TOPICS),
  ...Object.entries(OF_TOPICS).map(([name, purpose]) => [brokerNameOf(name), purpose] as const),
  ...Object.entries(OF_BROKERS),
  ...Object.entries(OF_SHARE_GROUPS),
  [GROUP_HEARTBEAT, 'The pause between the heartbeats of a member of this group.'],
  [GROUP_SESSION, 'A member of this group that is silent for so long is removed.'],
])

export function purposeOf(config: string): string {
  return ALL.get(config) ?? ''
}
