/** `levels`: those at which it is logged. `nodes`: the kind of node that logs it; `server`: `dmq server` itself. */
type LogEventSpec = {
  readonly levels: string
  readonly nodes: 'metadata' | 'storage' | 'both' | 'server'
  readonly meaning: string
}

function event(levels: string, nodes: LogEventSpec['nodes'], meaning: string): LogEventSpec {
  return { levels, nodes, meaning }
}

/** Every event that a node logs. Programs rely on the names, so none is ever renamed or removed. */
export const LOG_EVENTS = {
  'address.unreachable': event(
    'warn',
    'metadata',
    'Other metadata nodes cannot reach this one at its address, although it reaches them. Check the address in services.json, and firewalls.',
  ),
  'audit.change': event(
    'info',
    'both',
    'Somebody has changed or deleted something in a cluster that is not open.',
  ),
  'audit.login': event(
    'info',
    'both',
    'Somebody has logged in. Equal lines come once a minute; `untold` counts the others.',
  ),
  'audit.loginFailed': event(
    'warn',
    'both',
    'A login has failed. The line has the cause, which the client is not told.',
  ),
  'audit.refused': event(
    'warn',
    'both',
    'A caller lacks a permission. The line names the ACL that has decided.',
  ),
  'audit.saved': event(
    'info',
    'both',
    'A node that stops has written its last audit events to its data directory. It stores them in the audit log at its next start.',
  ),
  'audit.unstored': event('error, info', 'both', 'Events cannot be stored in the audit log, or can again.'),
  'audit.wouldRefuse': event('warn', 'both', 'The same while ACLs are only logged: the request was served.'),
  'certificate.expired': event(
    'error',
    'both',
    'A certificate of this node has expired. New files take effect without a restart.',
  ),
  'certificate.expires': event(
    'warn',
    'both',
    'A certificate of this node expires within 30 days. The line comes once a day.',
  ),
  'certificate.reloaded': event(
    'info, error',
    'both',
    'The files of certificates have changed. At level error they are bad, and the old ones stay in force.',
  ),
  'stranger.refused': event(
    'error',
    'both',
    'A process has the cluster key and the id of a node, and is not that node. Most often it runs on a copy of its disk.',
  ),
  'security.changed': event('info', 'metadata', 'A user, an ACL or the security mode has changed.'),
  'security.kept': event(
    'error',
    'both',
    'The node keeps a newer security mode than the metadata has, or cannot write it to its disk.',
  ),
  'security.groups': event(
    'warn',
    'both',
    'An access token says that its issuer has left out its groups, so it has no roles from them.',
  ),
  'security.role': event(
    'warn',
    'both',
    'A role in sasl.oauthbearer.group.roles is not built in and has no ACLs.',
  ),
  'security.open': event(
    'warn',
    'both',
    'Other machines reach the REST API of this node, and need no login.',
  ),
  'broker.amended': event(
    'info',
    'metadata',
    'A running broker has changed something in its registration, such as the metadata node that it pulls from.',
  ),
  'broker.drain': event(
    'info',
    'metadata',
    'An operator has drained or decommissioned a broker, or has taken that back.',
  ),
  'broker.cannotWrite': event(
    'warn',
    'metadata',
    'A broker takes no records. Other replicas lead where they can.',
  ),
  'broker.writes': event('info', 'metadata', 'A broker that took no records takes them again.'),
  'broker.draining': event(
    'info',
    'storage',
    'This broker is being drained or decommissioned, or cannot write.',
  ),
  'broker.lacks-records': event(
    'warn',
    'metadata',
    'A broker is back with a shorter journal than it had. Its disk is an old copy, or does not keep what it has synced.',
  ),
  'broker.offline': event('info', 'both', 'A broker is fenced: it is starting, stopped, dead or silent.'),
  'broker.online': event('info', 'both', 'A broker may lead and be in ISRs.'),
  'broker.refilled': event(
    'info',
    'metadata',
    'A broker that started without its disk has all its replicas in sync again.',
  ),
  'broker.registered': event(
    'info',
    'both',
    'A process of a storage node has registered, and has a new broker epoch.',
  ),
  'broker.shutting_down': event('info', 'both', 'A broker has asked to stop, and hands over what it leads.'),
  'broker.unreachable': event('info', 'storage', 'The controller has missed heartbeats of this broker.'),
  'broker.unregistered': event('info', 'metadata', 'An operator has removed a broker.'),
  bug: event('error', 'both', 'A request has met a bug. The line has the stack: please report it.'),
  campaign: event('info, debug', 'metadata', 'This node hears no controller, and asks for votes.'),
  'clock.off': event(
    'warn',
    'metadata',
    "The clock of a node differs from the controller's. Set the one that is wrong.",
  ),
  'config.changed': event('info', 'metadata', 'A config of all brokers has changed.'),
  'connection.closed': event(
    'warn, info',
    'both',
    'The node has closed the connection of a client, and says whose and why. Each reason gets one line in ten seconds. For an idle connection it is `info`.',
  ),
  'connections.full': event(
    'warn',
    'both',
    'The REST port has as many connections as it takes. Idle ones are closed for new ones.',
  ),
  'controller.missing': event(
    'warn',
    'storage',
    'This node finds no controller that it can follow. It goes on serving what it leads.',
  ),
  'compaction.done': event('debug', 'storage', 'A replica was compacted.'),
  'compaction.failed': event(
    'error',
    'storage',
    'A compaction could not go on, and says why. It is tried again after a minute.',
  ),
  'coordinator.full': event(
    'error',
    'storage',
    'A new group or transactional id was refused: this node has as many as its memory allows.',
  ),
  'index.rebuilt': event(
    'warn',
    'storage',
    'An index was missing or damaged, and is made again from the records.',
  ),
  'producers.evicted': event(
    'warn',
    'storage',
    'Producers were forgotten before their time, for lack of memory. Said once a minute at most.',
  ),
  'disk.back': event('info', 'storage', 'A disk that hung answers again.'),
  'disk.full': event(
    'error',
    'both',
    'The disk is full. A metadata node takes no changes, and a storage node copies no records.',
  ),
  'disk.hangs': event(
    'error',
    'storage',
    'The disk has not finished a write for 10 s. Other nodes lead meanwhile.',
  ),
  'disk.low': event('error', 'storage', 'The disk is nearly full, and records of clients are refused.'),
  'disk.missing': event(
    'error',
    'storage',
    'The data directory lacks the replicas that this broker had. Check that its volume is mounted.',
  ),
  'disk.room': event('info', 'both', 'The disk has room again.'),
  'disk.slow': event(
    'warn',
    'metadata',
    'A write of the Raft log takes longer than half an election timeout.',
  ),
  elected: event('info', 'metadata', 'This node is the controller.'),
  'features.low': event(
    'error',
    'storage',
    'The node serves nothing until `dmq features upgrade` has raised the level.',
  ),
  'features.raised': event('info', 'metadata', 'The level of `metadata.version` was raised.'),
  following: event('info', 'both', 'This node follows a controller.'),
  'founding.waits': event(
    'warn',
    'metadata',
    'A new cluster waits for metadata nodes that have not started yet, or this node waits to join the quorum.',
  ),
  'group.nearsRetention': event(
    'warn',
    'metadata',
    'The lag of a consumer group has reached three quarters of the retention of a topic. The controller says it once an hour for a group and topic.',
  ),
  'group.rebalance': event(
    'info',
    'storage',
    'A consumer group has begun a rebalance, for the `cause` in the line. A group gets 20 such lines a minute, and a node 600; `untold` counts the others.',
  ),
  'group.recordsLost': event(
    'warn',
    'metadata',
    'Records of a topic were deleted before a consumer group had read them. The controller says it once an hour for a group and topic.',
  ),
  'kafka.open': event(
    'warn',
    'storage',
    'A Kafka listener can be reached from other machines, and needs no login.',
  ),
  'kafka.started': event('info', 'storage', 'A Kafka listener is open.'),
  'key.other': event('error', 'storage', 'This node has another cluster key than the controller.'),
  'key.reloaded': event(
    'info, error',
    'both',
    'The cluster key was read again after SIGHUP. As an error: it could not be, and the old key stays.',
  ),
  'key.same': event('info', 'storage', "This node has the controller's cluster key again."),
  'listens.alone': event(
    'warn',
    'both',
    'The node listens on loopback only, although its cluster has other machines.',
  ),
  'log.dropped': event('warn', 'both', 'Lines of this log were dropped, because nobody read them.'),
  'mirror.deposed': event('info', 'metadata', 'Another controller writes the SQL mirror now.'),
  'mirror.failed': event(
    'warn',
    'metadata',
    'The database of the SQL mirror does not answer. The controller tries again.',
  ),
  'mirror.following': event('info', 'metadata', 'The controller has begun to write the SQL mirror.'),
  'mirror.none': event(
    'warn',
    'metadata',
    '`spring.datasource.url` names a database that the mirror cannot be in.',
  ),
  'mirror.recovered': event('info', 'metadata', 'The SQL mirror is written again.'),
  'mirror.refused': event(
    'error',
    'metadata',
    'The database holds the mirror of another cluster or a newer release, and is left alone.',
  ),
  'mirror.written': event('debug', 'metadata', 'The SQL mirror has another version.'),
  'name.awaited': event(
    'warn',
    'both',
    'The name at which the node is to listen has no address yet. The node waits for one.',
  ),
  'node.back': event('info', 'server', 'A storage node of this server that was down runs again.'),
  'node.down': event(
    'error',
    'server',
    'A storage node of this server has ended, or its directory is missing. The others go on, and it is started again.',
  ),
  'node.replaced': event(
    'warn',
    'server',
    'The cluster has gone on without the data directory of this metadata node. It is kept under another name, and the node joins with an empty one.',
  ),
  'node.saturated': event(
    'info',
    'storage',
    'The event loop is busy while cores are idle: another storage node on this machine would pay.',
  ),
  'node.slow': event(
    'warn',
    'storage',
    'This version of Node lacks something that a fast path needs. The node works, but is slower.',
  ),
  'peer.connected': event('debug', 'metadata', 'A stream to another metadata node is open.'),
  'peer.gone': event('debug', 'metadata', 'Another metadata node refuses connections: its process is gone.'),
  'peer.lost': event(
    'info, warn',
    'both',
    'The controller or a peer is lost. As a warning: most brokers were lost at once, so the controller may itself be cut off.',
  ),
  'queue.historyDropped': event(
    'warn',
    'storage',
    'Finished jobs of a queue were dropped early, since the node has no room for new jobs. Said once a minute at most for a queue and state.',
  ),
  'queue.lettersUnwritten': event(
    'warn',
    'storage',
    'Dead letters cannot be written. Their jobs are kept until they can. Said once a minute at most.',
  ),
  'quorum.changed': event('info', 'metadata', 'The voters or learners of the quorum have changed.'),
  'quorum.removed': event('warn', 'metadata', 'This node is not a member of the quorum any more.'),
  'quota.changed': event('info', 'metadata', 'A quota of clients has changed.'),
  'records.damaged': event(
    'error',
    'storage',
    'The journal was found damaged at the start. If records were lost with it, `records.missing` follows.',
  ),
  'records.deleted': event(
    'info',
    'storage',
    'Logs of replicas that were deleted or moved away are gone from this disk.',
  ),
  'records.givenUp': event('warn', 'storage', 'An operator has given up damaged records.'),
  'records.kept': event(
    'error',
    'storage',
    'Logs belong to no replica, and stay on the disk as kept logs. See `dmq broker kept-logs`.',
  ),
  'records.lost': event(
    'error',
    'storage',
    'Records of one partition cannot be read. They are not lost yet: the node repairs them from other replicas.',
  ),
  'records.missing': event(
    'error',
    'storage',
    'The disk may lack records that this node had acknowledged. It leaves the ISRs of these partitions, and copies them again.',
  ),
  'records.notDeleted': event(
    'warn',
    'storage',
    'Files of a deleted replica are left. The next start tries again.',
  ),
  'records.repaired': event('info', 'storage', 'Damaged records were replaced from another replica.'),
  'tier.adopted': event(
    'info',
    'storage',
    'After a recovery, the leader of a tiered partition has found where the bucket ends.',
  ),
  'tier.failed': event(
    'warn',
    'storage',
    'A read, an upload, an eviction or a deletion in the bucket has failed. It is tried again.',
  ),
  'tier.lost': event(
    'error',
    'storage',
    'An object in the bucket is missing or damaged. Consumers wait at its offsets, unless a replica has the records.',
  ),
  'tier.newer': event(
    'warn',
    'storage',
    'The original of this clone has uploaded objects after the snapshot. They stay in the bucket.',
  ),
  'tier.replaced': event('warn', 'storage', 'A replica has uploaded records again that the bucket had lost.'),
  'tier.resumed': event(
    'info',
    'storage',
    'A replica begins where the bucket ends, and copies only later records.',
  ),
  'tier.unknown': event(
    'warn',
    'storage',
    'The bucket has objects of a topic that the metadata does not know. They are not deleted.',
  ),
  'records.wait': event(
    'error',
    'storage',
    'Records cannot be written now: the disk is full, or file descriptors have run out. Writing goes on by itself.',
  ),
  refused: event(
    'warn',
    'both',
    'A Raft message or a registration was refused, or an unfinished write was cut off the Raft log. The text says which.',
  ),
  'replication.cut': event(
    'info',
    'storage',
    'A follower has truncated its log to where it agrees with the leader.',
  ),
  'replication.failed': event(
    'warn',
    'storage',
    'A partition is not copied from its leader. The follower tries again.',
  ),
  'replication.follows': event('debug', 'storage', 'This node has a session with a leader.'),
  'replication.lost': event('debug', 'storage', 'The session with a leader has ended.'),
  'replication.stale': event(
    'warn',
    'storage',
    'A replica has missed tombstones that its leader has removed, as on an old disk. It is copied again.',
  ),
  'session.closed': event('debug', 'metadata', 'The session of a broker has ended.'),
  'session.opened': event('debug', 'metadata', 'A broker has opened its session.'),
  'session.refused': event(
    'debug',
    'storage',
    'The controller gives this node no session. It works over REST instead.',
  ),
  'snapshot.damaged': event(
    'error',
    'metadata',
    'The newest snapshot is damaged, and the node has started from an older one. The disk may be failing.',
  ),
  'snapshot.failed': event('warn', 'metadata', 'A snapshot could not be written or received.'),
  'snapshot.installed': event('info', 'metadata', 'This node has taken over a snapshot from the controller.'),
  'snapshot.taken': event('info', 'metadata', 'This node has written a snapshot.'),
  started: event('info', 'both', 'The node serves.'),
  stopped: event('info', 'both', 'The node has stopped cleanly.'),
  sync: event('debug', 'storage', 'This node has another version of the metadata.'),
  'sync.behind': event(
    'warn',
    'metadata',
    'A metadata node lacks a version that the controller had a heartbeat ago.',
  ),
  'sync.damaged': event(
    'warn',
    'storage',
    'The copy of the metadata on the disk is damaged, and is fetched again.',
  ),
  'sync.diverged': event(
    'error',
    'both',
    'Two nodes have different metadata at the same version. Please report it.',
  ),
  'sync.failed': event('warn', 'both', 'Metadata could not be pushed to a broker, or pulled by it.'),
  'sync.paired': event('info', 'storage', 'This node pulls metadata from another metadata node first.'),
  'sync.recovered': event('info', 'metadata', 'Pushes reach a broker again.'),
  'sync.unread': event('warn', 'storage', 'The system does not let this node read its copy of the metadata.'),
  'sync.unsaved': event('warn', 'storage', 'The copy of the metadata could not be written.'),
  'topic.changed': event('debug', 'metadata', 'A topic has other configs, or more partitions.'),
  'topic.created': event('info', 'metadata', 'A topic was created.'),
  'topic.deleted': event('info', 'metadata', 'A topic was deleted.'),
  'topic.isr': event('info', 'metadata', 'A leader has changed ISRs.'),
  'topic.leaders': event(
    'info',
    'metadata',
    'Leaders were elected on request, or went back to preferred replicas.',
  ),
  'topic.rebalance': event('info', 'metadata', 'A rebalance has begun or ended.'),
  'topic.replicas': event('info', 'metadata', 'Moves of replicas have begun, or were given up.'),
  'topic.throttle': event('info', 'metadata', 'The limits for moves have changed.'),
  'transaction.lost': event(
    'error',
    'storage',
    'Nobody knows how a transaction has ended, and consumers wait behind it. Decide with `dmq transaction resolve`.',
  ),
  'transaction.resolved': event('info', 'storage', 'A transaction whose marker was lost has its outcome.'),
} satisfies Record<string, LogEventSpec>

export type LogEvent = keyof typeof LOG_EVENTS
