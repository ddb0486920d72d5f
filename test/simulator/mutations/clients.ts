import { foundByTest, type Mutation } from './mutation.ts'

const GROUP_SHARD = 'src/storage-node/coordinators/groups/group-shard.ts'
const REWRITER = 'src/storage-node/records/compaction/rewriter.ts'
const TRANSACTION_SHARD = 'src/storage-node/coordinators/transactions/transaction-shard.ts'

function mutation(id: string, file: string, find: string, replace: string): Mutation {
  return { id, bugClass: 'CLI', edits: [{ file, find, replace }], brokers: 4, clients: true }
}

/** Bugs of coordinators that clients suffer from. */
export const CLIENTS_BUGS: readonly Mutation[] = [
  // Groups.
  mutation(
    'offsets are answered before they are committed',
    GROUP_SHARD,
    '((await this.#write(group, records)) ?? false)',
    'this.#write(group, records) !== null',
  ),
  mutation(
    'members hear what they get before that is committed',
    'src/storage-node/coordinators/groups/group-members.ts',
    '(await write(loaded, [groupRecord(loaded.id, stored)])) ?? false',
    'write(loaded, [groupRecord(loaded.id, stored)]) !== null',
  ),
  mutation(
    'a new coordinator reads only what it knows to be committed',
    'src/storage-node/coordinators/runtime/coordinator-log.ts',
    `    const { end } = hosted
    if (!(await this.#isCommitted(end)))`,
    `    const end = hosted.highWatermark
    if (!(await this.#isCommitted(end)))`,
  ),
  mutation(
    'a coordinator answers before it has read all',
    'src/storage-node/coordinators/runtime/coordinator-log.ts',
    'return this.#isLoaded && !this.#isOver',
    'return !this.#isOver',
  ),
  mutation(
    'a partition goes on before the member that has it gives it up',
    'src/storage-node/groups/consumer/holders.ts',
    'return holder === undefined || holder === memberId',
    'return holder !== null',
  ),
  // Shows only if a commit is held up until its member has given up the partition: three seeds of such groups had no such case.
  foundByTest(
    'test/unit/storage-node/groups/consumer/consumer-group.test.ts',
    mutation(
      'offsets are taken from members that have lost the partitions',
      'src/storage-node/groups/consumer/consumer-group.ts',
      'if (generation !== member.holding.epoch && !isLate) return stale',
      'if (generation > member.holding.epoch) return stale',
    ),
  ),
  // Producers.
  mutation(
    'L56: what a producer has written is forgotten when another broker leads',
    'src/storage-node/records/partition-log.ts',
    'if (!this.#content.epochs.begin({ epoch, start: this.end })) return\n',
    'if (!this.#content.epochs.begin({ epoch, start: this.end })) return\n    this.producers.clear()\n',
  ),
  // Transactions.
  mutation(
    'a producer that comes by the same id fences nobody',
    'src/storage-node/transactions/transaction.ts',
    'producerEpoch: known.producerEpoch + 1 }',
    'producerEpoch: known.producerEpoch }',
  ),
  mutation(
    'the end of a transaction is answered before it is committed',
    TRANSACTION_SHARD,
    'if (keeping !== null && (await keeping)) return next',
    'if (keeping !== null) return next',
  ),
  mutation(
    'a transaction is over before all partitions know how it has ended',
    TRANSACTION_SHARD,
    'await markers.send(',
    'void markers.send(',
  ),
  // Shows only if the leader is lost between the append of a marker and its first copy.
  foundByTest(
    'test/unit/storage-node/coordinators/transactions/markers.test.ts',
    mutation(
      'a marker counts before it is committed',
      'src/storage-node/coordinators/transactions/marker-writer.ts',
      'return new Promise(resolve => hosted.whenCommitted(result.endOffset, resolve))',
      'return Promise.resolve(true)',
    ),
  ),
  mutation(
    'a transaction whose producer is gone stays open',
    TRANSACTION_SHARD,
    "if (state === 'Ongoing') this.#abortLater",
    "if (state === 'Empty') this.#abortLater",
  ),
  // Shows only if the request is held up until its transaction has ended in that partition, and its client has asked nothing since.
  foundByTest(
    'test/kafka/transactions.cluster.test.ts',
    mutation(
      'a write that comes late begins a transaction that nobody ends',
      'src/storage-node/coordinators/transactions/write-check.ts',
      'if (open?.epoch === writer.producerEpoch) return null',
      'if (open === undefined || open.epoch === writer.producerEpoch) return null',
    ),
  ),
  mutation(
    'offsets count before their transaction is committed',
    GROUP_SHARD,
    'this.#pending.add(transaction, records)',
    'records.forEach(record => applyRecord(record, this.#of(id).committed))',
  ),
  // Shows only if a partition goes to another member while the silent one before it can still commit: 40 seeds had no such case.
  foundByTest(
    'test/kafka/transactions.cluster.test.ts',
    mutation(
      'offsets are told that a transaction may still change',
      'src/storage-node/kafka-api/groups/offset-fetch.ts',
      'if (isStable && shard.isPending(groupId, where))',
      'if (isStable && partitionIndex < 0)',
    ),
  ),
  mutation(
    'consumers of what is committed read on into open transactions',
    'src/storage-node/kafka-api/records/isolation.ts',
    "isolationLevel === READ_COMMITTED ? 'lastStableOffset' : 'highWatermark'",
    "'highWatermark'",
  ),
  // Compaction and repair.
  {
    id: 'compaction removes markers in its first pass',
    bugClass: 'CLI',
    brokers: 4,
    clients: true,
    // With the first edit alone, a replica that was away has doubts, and asks the others.
    edits: [
      {
        file: REWRITER,
        find: 'isControl(batch) && (old.keepsHeader || !this.#hasOutlived(base))',
        replace: 'false',
      },
      { file: REWRITER, find: 'next.mayHideMarker ||= isControl(batch)', replace: '' },
      {
        file: 'src/storage-node/records/compaction/compaction.ts',
        find: 'keepsHeader: this.#last.has(',
        replace: 'keepsHeader: (batch.readInt16BE(21) & 0x20) === 0 && this.#last.has(',
      },
    ],
  },
  mutation(
    'compaction removes the last batch of a live producer',
    'src/storage-node/records/compaction/compaction.ts',
    'keepsHeader: this.#last.has(',
    'keepsHeader: (batch.readInt16BE(21) & 0x20) !== 0 && this.#last.has(',
  ),
  mutation(
    'a repair leaves transactions as they were known before',
    'src/storage-node/records/log/log-repairer.ts',
    'relearning?.apply()',
    '',
  ),
]
