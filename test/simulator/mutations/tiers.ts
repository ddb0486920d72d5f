import { foundByTest, type Mutation, mutation } from './mutation.ts'

const FOLDER = 'src/storage-node/broker/tiers'
const LEADER = `${FOLDER}/tier-leader.ts`
const PARTITION = `${FOLDER}/tiered-partition.ts`
const UNIT_TEST = 'test/unit/storage-node/tiers.test.ts'
const PASSES_OVER = '!contradicts(hosted, found.footer) || (hosted.lastEpoch ?? -1) <= segment.leaderEpoch'

function uploadsUpTo(id: string, limit: string, end: string): Mutation {
  const edits = [
    { file: `${FOLDER}/log-upload.ts`, find: "upTo: 'lastStableOffset'", replace: `upTo: '${limit}'` },
    { file: `${FOLDER}/log-upload.ts`, find: '() => hosted.lastStableOffset', replace: `() => ${end}` },
    {
      file: PARTITION,
      find: 'stableEnd: hosted.lastStableOffset,',
      replace: `stableEnd: ${end},`,
    },
  ]
  return { id, bugClass: 'TIER', edits }
}

/** Bugs by which tiered storage loses, repeats or hides records. */
export const TIERS_BUGS: readonly Mutation[] = [
  mutation(
    'the commit of a tier is not fenced by the leader epoch',
    'TIER',
    'src/shared/metadata/commands/commit-tier.ts',
    'if (leader !== brokerId || leaderEpoch !== command.leaderEpoch)',
    'if (leaderEpoch < 0)',
  ),
  uploadsUpTo('records above the high watermark are uploaded', 'logEnd', 'hosted.end'),
  uploadsUpTo('records of open transactions are uploaded', 'highWatermark', 'hosted.highWatermark'),
  mutation(
    'files are evicted after the upload, before its commit',
    'TIER',
    LEADER,
    'await store.write(key, body)',
    'await store.write(key, body)\nif (this.#isCurrent && this.#hosted.isLeader) await this.#hosted.evictBefore(upload.span.to)',
  ),
  mutation(
    'a new leader does not compare its log with the tier',
    'TIER',
    PARTITION,
    '(this.remote.row !== null && agrees(this.hosted, row))',
    'this.remote.row !== null',
  ),
  mutation(
    'a new replica takes its local start for the log start',
    'TIER',
    PARTITION,
    'logStart: Math.min(logStart, row.end),',
    'logStart: row.end,',
  ),
  mutation(
    'a new replica forgets the producers of tiered records',
    'TIER',
    'src/storage-node/records/log/log-truncator.ts',
    'log.producers.merge(new Producers([producers]))',
    '',
  ),
  mutation(
    'an object is deleted when its commit times out',
    'TIER',
    LEADER,
    'await waitForMetadata(isKnown, COMMIT_AGAIN_MS)',
    'await waitForMetadata(isKnown, COMMIT_AGAIN_MS)\nif (this.#row.version === version && how.from !== undefined) return this.#parts.store.remove(next.last!.key)',
  ),
  mutation(
    'the sweep deletes all that the row does not name',
    'TIER',
    `${FOLDER}/sweeps.ts`,
    '  const first = await new SegmentTree',
    `yield* store.list(folderOf(ownFolderOf(clusterView)!, owner), row.number + 1)
  const first = await new SegmentTree`,
  ),
  mutation(
    'objects are deleted before the log start is committed',
    'TIER',
    LEADER,
    'await this.#commit(row, { ...row, start, ...totals })',
    "for await (const { key } of (await import('./sweeps.ts')).expiredObjects(ownerOf(this.#hosted), { ...row, start }, { ...this.#parts, keepsNewer: false })) await this.#parts.store.remove(key)\nawait this.#commit(row, { ...row, start, ...totals })",
  ),
  mutation(
    'the last segment is deleted too',
    'TIER',
    `${FOLDER}/sweeps.ts`,
    '(first?.ref ?? row.last)?.number',
    'first?.ref.number',
  ),
  foundByTest(
    UNIT_TEST,
    mutation(
      'objects are deleted by a list whose footer is lost',
      'TIER',
      `${FOLDER}/sweeps.ts`,
      'first?.standsFor ?? ',
      '',
    ),
  ),
  mutation(
    'an adoption uploads no empty segment',
    'TIER',
    LEADER,
    'await this.#addEmpty(\n      row,\n      { ...adopted,',
    'await ((row: TierRow, next: TierRow, _: LogState) => this.#commit(row, next))(\n      row,\n      { ...adopted,',
  ),
  mutation(
    'nothing is adopted after a recovery',
    'TIER',
    PARTITION,
    'isAdopted(image.cluster, topic, row) || !isTiered(topic.config) ? row : null',
    'row',
  ),
  mutation(
    'records are taken before the adoption',
    'TIER',
    PARTITION,
    '(this.remote.row !== null && agrees(this.hosted, row))',
    'this.remote.row === null || agrees(this.hosted, row)',
  ),
  foundByTest(
    UNIT_TEST,
    mutation(
      'an adoption takes the highest key unchecked',
      'TIER',
      `${FOLDER}/adoption.ts`,
      PASSES_OVER,
      'true',
    ),
  ),
  foundByTest(
    UNIT_TEST,
    mutation(
      'an adoption skips each segment that differs from the log',
      'TIER',
      `${FOLDER}/adoption.ts`,
      PASSES_OVER,
      '!contradicts(hosted, found.footer)',
    ),
  ),
  foundByTest(
    'test/tiers/faults.cluster.test.ts',
    mutation(
      'the log start stays behind that of the tier',
      'TIER',
      PARTITION,
      'if (from > this.hosted.start) void',
      'if (from > this.hosted.start && isDropped) void',
    ),
  ),
  mutation(
    'a clone adopts what its original has uploaded after the snapshot',
    'TIER',
    'src/shared/metadata/tier.ts',
    "tiers.clone.goesForward ? 'original' : 'snapshot'",
    "'original'",
  ),
  mutation(
    'a move ends the wait of a recovered partition for its longest log',
    'TIER',
    'src/shared/metadata/commands/partitions-of-broker.ts',
    'keepsWaiting ? before.modifiedAt : time',
    'time',
  ),
  mutation(
    'an evicted record is out of range',
    'TIER',
    'src/storage-node/broker/hosted-partition.ts',
    "found.kind === 'outOfRange' && request.offset < this.localStart",
    "found.kind === 'outOfRange' && request.offset < this.localStart - 1",
  ),
  mutation(
    'a share group takes a record that is loading for deleted',
    'TIER',
    'src/storage-node/delivery/record-reader.ts',
    "if (found?.kind === 'later') return found",
    "if (found?.kind === 'later') return { first: offset, end: offset + 1, batch: null, isDeleted: true }",
  ),
].map(bug => ({ ...bug, brokers: 4, scenario: 'tiers', draws: ['clients', 'shares'] }))
