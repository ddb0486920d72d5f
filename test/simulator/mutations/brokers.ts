import { foundByTest, type Mutation } from './mutation.ts'

const LEADERSHIP = 'src/shared/metadata/leadership.ts'
const REASSIGNMENT = 'src/shared/metadata/reassignment.ts'
const UPDATE_ISR = 'src/shared/metadata/commands/update-isr.ts'
const REGISTER = 'src/shared/metadata/commands/register-broker.ts'
const LIFECYCLE = 'src/metadata-node/controller/brokers/broker-lifecycle.ts'
const REPLICA = 'src/storage-node/partition/replica.ts'
const RECORDS = 'src/storage-node/records/records.ts'
const FETCHER = 'src/storage-node/broker/replication/replica-fetcher.ts'

function mutation(id: string, file: string, find: string, replace: string, brokers = 4): Mutation {
  return { id, bugClass: 'SYS', edits: [{ file, find, replace }], brokers }
}

/** Bugs of the whole system. Bugs with a number, such as L41, are cases that others have had with partition logs. */
export const BROKERS_BUGS: readonly Mutation[] = [
  // Fencing and registration.
  mutation(
    'a broker that is fenced stays in its ISRs',
    'src/shared/metadata/commands/partitions-of-broker.ts',
    "active && loss === 'none' ? partition :",
    "loss === 'none' ? partition :",
  ),
  mutation(
    'the ELR ignores an unclean restart',
    LEADERSHIP,
    "    if (loss !== 'none') this.elr &= ~bit\n",
    '',
  ),
  // A proof is gone for good once it was taken. Only a disk that is put back from a copy shows an old one.
  foundByTest(
    'test/unit/shared/metadata/commands/register-broker.test.ts',
    mutation(
      'any proof of a clean stop will do, however old',
      'src/shared/metadata/commands/register-broker.ts',
      'command.previousBrokerEpoch !== before.brokerEpoch',
      'command.previousBrokerEpoch === null',
    ),
  ),
  // The controller asks twice before it gives such a verdict: in 300 seeds no old verdict met a new process.
  foundByTest(
    'test/unit/shared/metadata/commands/update-broker-status.test.ts',
    mutation(
      'an old verdict fences the next process of the broker',
      'src/shared/metadata/commands/update-broker-status.ts',
      'if (before.brokerEpoch !== command.brokerEpoch) return',
      'if (before.brokerEpoch < 0) return',
    ),
  ),
  mutation(
    'a broker is ONLINE before it has caught up with its registration',
    LIFECYCLE,
    'const caughtUp = broker.incarnationId === null || metadataVersion >= broker.brokerEpoch',
    'const caughtUp = metadataVersion >= 0',
  ),
  // ISRs.
  mutation(
    'an ISR with an old partition epoch is accepted',
    UPDATE_ISR,
    'if (change.partitionEpoch < partitionEpoch) {',
    'if (change.partitionEpoch < 0) {',
  ),
  mutation(
    'the epochs of the proposed members are not looked at',
    UPDATE_ISR,
    'if (image.isActive(brokerId) && broker?.brokerEpoch === brokerEpoch) continue',
    'if (image.isActive(brokerId)) continue',
  ),
  mutation(
    'whoever leaves while the ISR is too small is not eligible',
    LEADERSHIP,
    'elrUnder(this.isr & ~bit, this, minIsr)',
    'elrUnder(this.isr & ~bit, this, minIsr) & ~(this.isr & bit)',
  ),
  mutation(
    'the ELR outlasts an ISR that suffices',
    UPDATE_ISR,
    'elrUnder(isr, before, minIsrOf(before, rules))',
    '(before.elr | before.isr) & ~isr',
  ),
  // Moves.
  mutation(
    'a move is done before those that were added are in sync',
    REASSIGNMENT,
    '((isr & added) === added && (isr & target) !== 0 && othersHoldNothing)',
    '(isr & target) !== 0',
  ),
  mutation(
    'a move is done with one of the target, while those that go hold all records',
    REASSIGNMENT,
    '  return done ?',
    '  return done || (isr & target) !== 0 || added !== 0 ?',
  ),
  mutation(
    'a move can be cancelled when only those that were added hold all records',
    'src/shared/metadata/commands/alter-replicas.ts',
    '  if (reason === null) return null\n',
    '  if (kept.length > 0) return null\n',
  ),
  mutation(
    'a move that waits is taken for done by whom of its target it finds',
    REASSIGNMENT,
    'if (reassignment === null || reassignment.waiting) return state',
    'if (reassignment === null) return state',
  ),
  // Shows only if a broker is removed while a move waits for it: 300 seeds had no such case.
  foundByTest(
    'test/unit/shared/metadata/commands/waiting-moves.test.ts',
    mutation(
      'moves that wait for a broker outlast its removal',
      'src/shared/metadata/commands/partitions-of-broker.ts',
      '    if (target.includes(brokerId)',
      '    if (row < 0 && target.includes(brokerId)',
    ),
  ),
  // Copies.
  mutation(
    'a delta is applied wherever it begins',
    'src/storage-node/node/copy/metadata-copy.ts',
    'if (delta.fromVersion > this.image.version || delta.commands === undefined)',
    'if (delta.commands === undefined)',
  ),
  mutation(
    'a message of an older controller counts',
    'src/storage-node/node/copy/metadata-copy.ts',
    'if (this.#controller !== null && heard.term < this.#controller.term) return false',
    '',
  ),
  mutation(
    'a process that may be registered without knowing is taken for another one',
    'src/storage-node/node/last-registration.ts',
    'brokerEpoch === null ? registration : null',
    'brokerEpoch === null ? { brokerEpoch } : null',
    5,
  ),
  // Replicas.
  mutation(
    'L41: the high watermark ignores the ISR that is proposed',
    REPLICA,
    'new Set([...this.#isr, ...proposed])',
    'new Set(this.#isr)',
  ),
  mutation(
    'L45: the leader commits below the minimum of the ISR',
    REPLICA,
    '    if (!this.isCommitting) return 0\n',
    '',
  ),
  // Shows only if an answer is lost, and a member lags, just before the metadata tells the outcome: 300 seeds had no such case.
  foundByTest(
    'test/unit/storage-node/partition/replica.test.ts',
    mutation(
      'a proposal of unknown fate is forgotten',
      REPLICA,
      '    if (this.#proposal !== null) return this.#proposal\n',
      '',
    ),
  ),
  mutation(
    'L47: what the leader has not synced counts as committed',
    REPLICA,
    'const known = Math.min(committed, this.#log.durableEnd)',
    'const known = Math.min(committed, this.#log.end)',
  ),
  {
    id: 'L47: followers name what they have not synced',
    bugClass: 'SYS',
    brokers: 4,
    edits: [
      {
        file: FETCHER,
        find: 'if (hosted.durableEnd < hosted.end) this',
        replace: 'if (hosted.durableEnd < 0) this',
      },
      {
        file: FETCHER,
        find: 'else if (hosted.end > followed.requested.offset) this.#awaitingSync.add(followed)',
        replace: 'else if (hosted.end > followed.requested.offset) this.#queueFetch(followed)',
      },
    ],
  },
  mutation(
    'L37: a fetch counts as progress though the log parts from the leader',
    'src/storage-node/broker/replication/replica-session.ts',
    'if (wanted.fetchOffset < hosted.localStart || divergence(hosted, wanted) !== null)',
    'if (wanted.fetchOffset < hosted.localStart)',
  ),
  mutation(
    'L34: a follower goes back one epoch at most',
    FETCHER,
    'Math.min(leader.endOffset, own.end)',
    'leader.endOffset',
  ),
  // Needs a cut between two answers that are under way: the simulator has caught it, but not within 300 seeds.
  foundByTest(
    'test/unit/storage-node/broker/replicas.test.ts',
    mutation(
      'a late answer is taken for a gap of the leader',
      FETCHER,
      '    if (predatesTruncation(hosted, bytes, fetched.gapFrom)) return\n',
      '',
      3,
    ),
  ),
  mutation(
    'a tombstone is removed, and an older record of its key stays',
    'src/storage-node/records/compaction/rewriter.ts',
    'for (const { key, offset } of records)',
    'for (const { key, offset } of records.filter(({ value }) => value !== null))',
  ),
  // Needs a replica that is away during two compactions: the simulator has caught it, but not within 300 seeds.
  foundByTest(
    'test/unit/storage-node/broker/tombstones.test.ts',
    mutation(
      'a tombstone is removed while another replica has an older record of its key',
      'src/storage-node/broker/cleanup/compactor.ts',
      'compactedElsewhere = await compactedEnds.ofOthers(hosted)',
      'compactedElsewhere = Infinity',
    ),
  ),
  mutation(
    'L16: a new segment is not in its folder yet when the journal lets go of its records',
    'src/storage-node/records/segments/open-files.ts',
    '      await this.#parts.disk.syncFolder(folder)\n',
    '',
  ),
  mutation(
    'L27: a failed write counts as done',
    'src/storage-node/records/journal/journal-file.ts',
    'await this.file.writeDurably(memory, position)',
    'await this.file.writeDurably(memory, position).catch(() => {})',
  ),
  // Shows only if the power fails in the moment before the journal is flushed: the simulator has caught it, but not within 300 seeds.
  foundByTest(
    'test/unit/storage-node/records/journal-recovery.test.ts',
    mutation(
      'what the process before this one has failed to sync counts as durable',
      'src/storage-node/records/journal/journal-recovery.ts',
      '  if (state.newest !== null) await makeDurable(disk, state.newest)\n',
      '',
    ),
  ),
  {
    id: 'L2: a write that was cut off vouches for what comes in its place',
    bugClass: 'SYS',
    brokers: 4,
    // Without the second edit, the journal knows no log for such a write.
    edits: [
      {
        file: 'src/storage-node/records/log-removals.ts',
        find: `    await flusher.flush(log)
    // A rewrite could join batches across the new end.
    log.segments.interruptRewrite()
    const endOffset = await log.truncator.batchBefore(offset)
    await log.truncator.prepare(endOffset)

    await this.#write(log, { kind: 'truncate', log: logs.takeNumber(), previousLog: log.number, endOffset })
`,
        replace: `    const endOffset = await log.truncator.batchBefore(offset)
    const entry = { kind: 'truncate', log: logs.takeNumber(), previousLog: log.number, endOffset } as const
    this.#parts.journal.add(log, entry)
    flusher.admitted(-logs.truncate(log, entry))
    ;(logs as any)[entry.previousLog] = log
`,
      },
      {
        file: RECORDS,
        find: 'const log = this.#logs.get(entry.log)!\n    log.written',
        replace: `const log = this.#logs.get(entry.log) ?? (this.#logs as any)[entry.log]
    if (entry.offset < log.end) log.written`,
      },
    ],
  },
  mutation(
    'L24: replicas are deleted on the word of metadata that is older than the process',
    'src/storage-node/broker/replicas.ts',
    'if (!serves || partition?.',
    'if (partition?.',
  ),
  mutation(
    'a broker leads by the metadata that it finds on its disk',
    'src/storage-node/node/storage-node.ts',
    'return epoch !== null && image.broker(brokerId)?.brokerEpoch === epoch && image.isActive(brokerId)',
    'return epoch !== undefined && image.isActive(brokerId)',
  ),
  {
    id: 'L40: a process is taken in for what the one before it has fetched',
    bugClass: 'SYS',
    brokers: 4,
    // Either edit alone is harmless. With the first one no process is taken in. With the second one the controller refuses the proposal.
    edits: [
      { file: REPLICA, find: 'return heard === UNHEARD ?', replace: 'return heard !== -2 ?' },
      { file: REPLICA, find: 'return isThis && image', replace: 'return image' },
    ],
  },
  // Connections.
  mutation(
    'a request begins before the ones ahead of it are answered',
    'src/shared/io/request-order.ts',
    'this.#isFree && (next.mayOverlap || this.#unanswered === 0)',
    'this.#isFree',
  ),
  mutation(
    'batches overtake each other while producers are held back',
    'src/storage-node/kafka-api/records/produce.ts',
    'if (capacity !== null) await capacity',
    'tookEffect(); if (capacity !== null) await capacity.then(() => new Promise(go => broker.clock.timer(20, () => go(0))))',
  ),
  // Ways to the disk.
  mutation(
    'a checkpoint names records that are not synced',
    'src/storage-node/records/checkpoint/checkpointer.ts',
    '      await files.sync()\n',
    '',
  ),
  mutation(
    'a batch that goes past the journal counts before it is synced',
    'src/storage-node/records/log/tail-flusher.ts',
    '      await this.#openFiles.sync(log.segments.grown.paths)\n',
    '',
  ),
  mutation(
    'an entry overtakes the batches of its log that wait for a round',
    'src/storage-node/records/journal/bypass.ts',
    ' ?? this.#held.get(log)',
    ' ?? (canBePlaced(entry) ? this.#held.get(log) : undefined)',
  ),
  mutation(
    'sectors of an older part are taken for frames',
    'src/storage-node/records/journal/sectors.ts',
    'if (isOld) sectors.fill',
    'if (isOld && sequence < 0) sectors.fill',
  ),
  mutation(
    'memory is used again while an answer still needs it',
    'src/storage-node/records/partition-log.ts',
    '    pool.hold(batch)\n',
    '',
  ),
  // Copies that must stay.
  mutation(
    'the controller gives up a move whose new replica is needed as a copy',
    'src/shared/metadata/commands/alter-replicas.ts',
    "(cause === 'MANUAL' ? MOVES_KEEP_COPIES : ALL_MOVES_KEEP_COPIES)",
    "(cause === 'MANUAL' ? MOVES_KEEP_COPIES : Infinity)",
    5,
  ),
  mutation(
    'an empty folder is taken for a new disk',
    REGISTER,
    'if (lacksDisk(image, before, command))',
    'if (lacksDisk(image, before, command) && moment.time < 0)',
  ),
  mutation(
    'a disk that returns is not known again',
    REGISTER,
    'const back = returningDisk(before, command)',
    'const back = returningDisk({ ...before, missingDisks: [] }, command)',
  ),
  mutation(
    'the late registration of a dead process displaces the live one',
    REGISTER,
    'if (replacesEpoch === undefined || replacesEpoch === brokerEpoch) return null',
    'if (replacesEpoch !== null) return null',
  ),
]
