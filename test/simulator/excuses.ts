// An excuse lets pass what a rule forbids, or holds back a fault that was drawn. Each can hide a bug, so all stand in this list, and
// a batch prints how often each was used. What a rule allows by its own words, such as a second delivery, is no excuse.

/** What each excuse lets pass, and why that is right. */
export const EXCUSES = {
  // Deliveries to workers and share consumers.
  'repeated-end-lost':
    'A release or a reject is told that its live lock is lost, because its repeat finds the job with the next worker.',
  'repeat-gives-more-jobs':
    'A repeated receive gets more jobs than it asks for, because each try may have locked some.',
  'acquired-without-record':
    'A share session acquires an offset without its record, because retention or compaction has deleted the record.',
  'retried-job-returns':
    'A job comes after its end, in its backoff or with a lower count, because a retry may take effect at any later time.',
  'retried-out-of-order': 'A job comes after a later one with its key, because a retry has revived it.',
  'accepted-after-retry': 'An accepted job has a dead letter, because the letter is from before its retry.',
  'accept-in-doubt':
    'A job counts as finished without a confirmation, because an acceptance without a response may have taken effect.',
  'letter-without-value':
    'A record has no dead letter with its value, because the letter of a deleted record has none.',

  // Schedules and limits.
  'slow-duplicate-comes':
    'A job that was called a duplicate comes, because a slow response may be that of a repeat between two nodes, whose original takes effect later.',
  'rate-by-jumping-clock':
    'More jobs begin than the rate allows, because a clock that is set back and forth gives a fresh burst each time.',

  // Statuses, events and dead letters of jobs.
  'removal-in-doubt':
    'A job has lost its status, because a removal without a confirmation may have taken effect.',
  'purge-takes-status': 'A job has lost its status, because a purge may have met it before its completion.',
  'completed-after-removal':
    'A confirmed completion is not the last word on a job, because a removal or a purge may have come first, and its worker is not told.',
  'gone-without-event':
    'A job is gone without the event removed, because a purge may have met it, and emits no events for single jobs.',
  'retry-in-doubt':
    'A job is unfinished in the end, because a retry or a redrive without a response may take effect after the workers have stopped.',
  'purge-takes-record': 'An acknowledged record never runs, because a purge may have taken it.',
  'purge-spares-letter': 'A death has no dead letter, because a purge may have come before the letter.',
  'change-spares-letter':
    'A death has no dead letter, because a retry, a redrive or a removal of that job may have come before the letter.',

  // Flows.
  'pruned-job-runs-again':
    'A job of a flow begins after its completion, because jobs of the flow may have been removed, and a retry adds those again.',
  'pruned-child-is-open':
    'A parent runs and is told of a needed child that is not completed, because a retry may have added that child again after a removal.',
  'broken-flow-unfinished':
    'A flow need not complete, because its root was removed or a purge may have met it.',
  'flow-needs-more-retries':
    'One retry in peace does not complete a flow, because a command without a response may take effect after it.',
  'cancel-meets-late-retry':
    'A cancelled flow may run, because a retry by an id has had no response, and may take effect after the cancel.',
  'cancel-misses-orphan':
    'A job of a cancelled flow may run, because a link above it may be dropped, or gone with a parent that was removed or has completed.',
  'history-gives-way':
    'A flow need not complete, because memory was short when its finished jobs were old enough to give way.',
  'restore-has-other-send':
    'A restored job has another runId, because a snapshot has a try to send its flow that was never committed.',
  'restored-job-runs-again':
    'A job of a flow begins after its completion, because its queue is restored from an earlier moment.',
  'restored-parent-is-gone':
    'The children of a restored parent that runs cannot be listed, because a cancel from before the restore may remove it.',

  // Keys.
  'record-passes-send':
    'A record begins before a send that was acknowledged before it, because amid the faults its partition may not have answered that send, or changed its leader.',
  'room-not-held':
    "A key has too many unfinished jobs, because the room for another queue's children is held only by one leader, and for a limited time.",
  'key-rate-by-other-clock':
    "Two jobs of a key begin too close together, because another leader's clock differs, and any clock may be set back.",
  'expired-lock-passed-over':
    'A key is passed over out of turn, because a worker may have no room for its job whose lock has expired.',

  // Brokers and their logs.
  'unclean-election-loses':
    'Committed records are lost, because no replica that had them all is left, or an operator has allowed an unclean election.',
  'leader-before-unclean':
    'A replica of an epoch before an unclean election differs from the committed records, because it goes on until it hears of that election.',
  'unsynced-before-unclean':
    'The high watermark covers records that the ISR has not synced, because the winner of an unclean election has taken them over.',
  'log-after-unclean':
    'A log or a consumer disagrees with the committed records, because an unclean election of that partition may have replaced them.',
  'diverged-records-deleted':
    'A follower deletes records that differ from the committed ones, because with a full disk it follows the log start without comparing logs.',
  'cut-in-compacted-log':
    'A follower truncates committed records, because it has to go back to where a compacted batch of its leader begins.',
  'producer-before-log-start':
    "A leader takes a sequence out of order, because its log begins behind all of that producer's records.",
  'damaged-replica-in-doubt':
    'A replica is wrong about a transaction or a producer, because it has damaged records that are not repaired yet.',
  'only-replica-damaged':
    'Records stay unreadable or are not uploaded, because they are damaged and no other replica can repair them.',
  'damage-on-other-broker':
    "A broker with a sound disk reports damage or cannot copy, because another broker's disk is damaged.",
  'follower-waits-for-bucket':
    'A follower cannot copy, because it has to go on where the bucket ends, and the bucket fails or lags.',
  'registration-lost': 'A broker is wrong about having been registered, because its journal is damaged.',
  'loss-not-noted':
    'A broker ends without an injected failure, because its full disk cannot note what its damaged journal has lost.',
  'follower-cannot-copy':
    'A follower leaves the ISR within the lag time, because it has reported that it cannot copy.',
  'late-registration':
    'A broker that has all records is distrusted, because below level 16 a late registration can cost it the proof.',
  'removed-broker-distrusted':
    'A broker that has all records is distrusted, because it was unregistered and has no replicas.',
  'move-replaces-move':
    "More moves copy than the limit allows, because one that replaces a controller's move begins at once.",
  'move-at-old-level':
    'A move exceeds the limit below level 4, or takes a needed replica away below level 16, because old logs must replay as they were decided.',

  // Waits after the last fault.
  'follower-halves-lag':
    'The cluster gets another period to recover, because its followers have halved their lag with the smallest fetches.',
  'slow-bucket':
    'Clients take longer to finish, because with the smallest cache each record in the bucket takes most of a second.',
  'election-after-lost-disks':
    'A partition gets a leader only by an unclean election, because no replica is known to have all records, or a recovery waits for a lost disk.',
  'election-below-level-19':
    'A partition gets a leader only when the operator asks, because below level 19 a move ends the wait of a recovered partition.',
  'clock-set-by-operator':
    'The operator sets the clock of a metadata node, because nodes refuse requests from one that is over five minutes off.',
  'drain-taken-back': 'The operator ends a drain, because a new topic gets no replica on a drained broker.',

  // Tiers and restores.
  'last-object-answered':
    'A partition leads only when the operator puts its last object back or gives it up, because nothing else tells where the bucket ended.',
  'orphan-passes-for-listed':
    'An orphan stays until its records expire, because the listed object with its number is lost, and so is a footer that names it.',
  'expiry-forgotten':
    'Records from the log start on need not be readable, because they had expired before a recovery brought back an older start.',
  'restore-elects-uncleanly':
    'A restored partition lacks promised records, because below level 20 a topic that allows unclean elections takes the first replica that starts.',
  'restore-after-lost-disk':
    'A restored partition lacks records that nobody names, because a broker had lost its disk before its snapshot.',
  'restore-of-unknown-broker':
    'A restored partition lacks promised records, because nobody waits for a broker that the snapshot of the metadata does not know.',
  'restore-without-volume':
    'A restored partition lacks records that nobody names, because the operator has given up a volume that dmq explain calls missing.',
  'restore-of-unread-disk':
    'A restored partition has more than its snapshots, because no check has read a disk that was put back.',
  'restore-from-bucket':
    'A restored partition has more than its snapshots, because its leader has found later records in the bucket.',
  'restore-before-tiering':
    'The operator switches tiering on before records can be read, because the snapshot of the metadata is from before the switch.',
  'restore-loses-outcome':
    'The operator decides a transaction, because snapshots of different moments leave it without an outcome.',
  'twin-lacks-value':
    'A restored twin lacks a committed value, because some partition has begun without all promised records.',
  'twin-has-later-values':
    'A restored twin has later values than the snapshots or its twin, because some leader has gone on with more than the disks had.',

  // Copies.
  'tombstone-warned-of':
    'A copy lacks a tombstone, because compaction may remove one before it is read, and the command has warned of that.',
  'tombstone-deletes-nothing': 'A copy lacks a tombstone, because it has no earlier record of that key.',
  'group-offset-read-late':
    'A copied group shows a wrong offset for a while, because a deposed coordinator may still answer.',
  'backup-fails-in-peace':
    'The backup of a queue fails after the last fault, because it runs while the cluster still recovers.',

  // Raft.
  'slow-disk-hands-over':
    'The leader changes without a fault, because a leader whose disk takes long over a write hands over.',
  'stalled-leader-leads-on':
    'A leader without a majority leads on for a while, because its own pause or a drift of its clock has delayed its timers.',
  'learner-leads':
    'A learner leads, because the voters cannot do without its log until an entry of its term is committed.',
  'follower-in-later-term':
    'A leader counts entries that a follower lacks, because the follower has truncated them in a later term.',
  'message-of-lost-term':
    'A message says what the disk does not have, because the node has since gone on to a later term or followed the winner.',
  'snapshot-just-stored':
    'Disk and memory differ at rest, because the node is about to hear of a snapshot that is on its disk.',
  'voters-disagree':
    'Two nodes disagree on the voters, because a newcomer and a wiped founder have different configuration files.',
  'empty-node-turned-away':
    'A node is refused on its recorded disk, because that is empty, and the other node means its earlier disk.',
  'history-undecided':
    "A topic's history is not shown to be linearizable, because the search has reached its limit.",

  // Faults and limits that were drawn, and are held back.
  'majority-spared':
    'A metadata disk is not lost or damaged, or voters are not changed, because Raft needs a majority of sound disks.',
  'last-copy-spared':
    "A broker's disk is not lost or swapped now, because it may have the only copy of a committed record.",
  'damage-held-back':
    'Records or a journal are not damaged, because no other replica is sure to have a whole copy.',
  'run-without-loss':
    'A run has no unclean elections and no losses of several disks, because its clients must get all that was written.',
  'steady-clocks':
    'Clocks of metadata nodes neither differ nor jump, because delayed jobs would wait for a controller that is an hour behind.',
  'limit-raised':
    'A drawn limit is raised, because a Raft entry must fit into a segment, and moves and followers must finish within the peace.',
  'senders-pause':
    'Senders of queues pause while the cluster recovers, because a follower with small fetches might never catch up.',
  'object-not-lost':
    'Objects are damaged but never lost beside recoveries, because a lost one that old metadata does not name leaves no trace.',
  'bucket-calms-in-restore':
    "The bucket's faults end during a restore, because a search takes so many requests that one would always fail.",
} as const

export type Excuse = keyof typeof EXCUSES

export const ALL_EXCUSES = Object.keys(EXCUSES) as Excuse[]

/** `thing`: names what was excused, or is empty. */
type Listener = (excuse: Excuse, thing: string) => void

/** Like `violated`, an excuse needs no run at hand. That works because a process has one run at a time. */
let current = { listener: (() => {}) as Listener, seen: new Set<string>() }

/** Tells `listener` of each use of an excuse, until the next run begins. */
export function listenToExcuses(listener: Listener): void {
  current = { listener, seen: new Set() }
}

/**
 * Returns `applies`, and counts a use if it is true. Call it last, when the rule would otherwise fail. A `thing`, such as the id of a
 * job, is counted once in a run, however often a judge looks at it.
 */
export function excused(excuse: Excuse, applies = true, thing: string | number = ''): boolean {
  const key = `${excuse} ${thing}`
  if (!applies || current.seen.has(key)) return applies
  if (thing !== '') current.seen.add(key)
  current.listener(excuse, `${thing}`)
  return true
}
