import { DmqError } from 'dmq-wire/base/errors'
import Type, { type Static } from 'typebox'
import { readI64, writeI64 } from '../kafka/record-batch.ts'

export { COPY_OF } from '../../metadata/topic-config.ts'

export const PIECES = 'application/vnd.dmq.pieces'
/** Kafka's requests have the same limit, so every batch that a cluster has taken fits. */
export const PIECES_BYTES_MAX = 104 * 2 ** 20
const HEAD_BYTES = 24

/** Batches for a partition whose log ends at `at`. Without batches it only asks for the end. `start`: an empty log begins there. */
export type Piece = {
  readonly partition: number
  readonly at: number
  readonly start: number
  readonly batches: readonly Buffer[]
}

/** Each piece is: partition (i32), at (i64), start (i64), the length of its batches (i32), and those. */
export function piecesBytes(
  pieces: readonly Piece[],
  memory: (bytes: number) => Buffer = Buffer.alloc,
): Buffer {
  const bytesOf = ({ batches }: Piece): number => batches.reduce((sum, { length }) => sum + length, 0)
  const body = memory(pieces.reduce((sum, piece) => sum + HEAD_BYTES + bytesOf(piece), 0))
  let at = 0
  for (const piece of pieces) {
    body.writeInt32BE(piece.partition, at)
    writeI64(body, piece.at, at + 4)
    writeI64(body, piece.start, at + 12)
    body.writeInt32BE(bytesOf(piece), at + 20)
    at += HEAD_BYTES
    for (const batch of piece.batches) at += batch.copy(body, at)
  }
  return body
}

/** Throws INVALID_REQUEST. */
export function* piecesIn(body: Buffer): Generator<Omit<Piece, 'batches'> & { readonly bytes: Buffer }> {
  for (let at = 0; at < body.length;) {
    const end = at + HEAD_BYTES + (at + HEAD_BYTES > body.length ? 0 : body.readUInt32BE(at + 20))
    if (end > body.length) throw new DmqError('INVALID_REQUEST', `the piece at byte ${at} is cut off`)
    yield {
      partition: body.readInt32BE(at),
      at: readI64(body, at + 4),
      start: readI64(body, at + 12),
      bytes: body.subarray(at + HEAD_BYTES, end),
    }
    at = end
  }
}

const Offset = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })

export const CopyQuery = Type.Object({
  of: Type.String({ maxLength: 200, description: "the topic's dmq.copy.of" }),
})

export const CopyAnswer = Type.Object({
  partitions: Type.Array(
    Type.Object({
      partition: Type.Integer(),
      end: Type.Optional(
        Type.Integer({ description: 'all before it is committed. Left out: ask again, at the leader' }),
      ),
      start: Type.Optional(Type.Integer({ description: 'the records before it are deleted' })),
      isAppended: Type.Optional(Type.Boolean({ description: 'this request has appended the piece' })),
      why: Type.Optional(Type.String()),
      last: Type.Optional(
        Type.Object({ offset: Type.Integer(), digest: Type.String(), time: Type.Number() }),
      ),
    }),
  ),
})
export type CopyAnswer = Static<typeof CopyAnswer>

export const CopiedGroup = Type.Object({
  groupId: Type.String({ maxLength: 32_767 }),
  offsets: Type.Array(
    Type.Object({
      topic: Type.String({ maxLength: 249 }),
      partition: Type.Integer({ minimum: 0 }),
      offset: Offset,
      metadata: Type.String({ maxLength: 4_096 }),
    }),
  ),
})
export type CopiedGroup = Static<typeof CopiedGroup>

export const CopiedGroupsBody = Type.Object({
  groups: Type.Array(CopiedGroup, { maxItems: 1_000 }),
  exactIn: Type.Optional(
    Type.Array(Type.String({ maxLength: 249 }), {
      description: 'in these topics offsets also move back, and those that a group does not name are deleted',
    }),
  ),
})
export const CopiedGroupsAnswer = Type.Object({
  set: Type.Array(Type.String()),
  withMembers: Type.Array(
    Type.String({ description: 'left alone. Groups in neither list have another coordinator' }),
  ),
  ahead: Type.Optional(Type.Array(Type.String({ description: 'they keep an offset above the given one' }))),
})
export type CopiedGroupsAnswer = Static<typeof CopiedGroupsAnswer>

const CAUSES = ['none', 'released', 'rejected', 'lockExpired', 'sessionEnded'] as const

/** A share group in one partition. `storage-node/shares/copied-jobs.ts` explains the jobs. */
export const CopiedShare = Type.Object({
  topic: Type.String({ maxLength: 249 }),
  partition: Type.Integer({ minimum: 0 }),
  next: Offset,
  jobs: Type.Array(
    Type.Object({
      first: Offset,
      count: Type.Integer({ minimum: 1 }),
      deliveries: Type.Integer({ minimum: 0, maximum: 32_766 }),
      isDead: Type.Boolean(),
      until: Offset,
      key: Offset,
      cause: Type.Enum(CAUSES),
      reason: Type.String({ maxLength: 1_024 }),
    }),
    { description: 'the offsets before next that are unfinished, in ascending ranges' },
  ),
  removed: Type.Optional(
    Type.Array(Offset, {
      maxItems: 1_000,
      description: 'the offsets from next on that are removed, ascending',
    }),
  ),
  heldUntil: Type.Optional(Offset),
})
export type CopiedShare = Static<typeof CopiedShare>

export const CopiedSharesBody = Type.Object({
  groupId: Type.String({ minLength: 1, maxLength: 32_767 }),
  partitions: Type.Array(CopiedShare, {
    maxItems: 1_000,
    description: 'empty: it only asks for the outcome',
  }),
  creates: Type.Optional(Type.Boolean({ description: 'true: the group is created also without partitions' })),
})
export const CopiedSharesAnswer = Type.Object({
  outcome: Type.Enum(['set', 'withMembers', 'notHere', 'unsupported'], {
    description:
      'withMembers: left alone. notHere: ask another node, or again. unsupported: metadata.version is too low',
  }),
  isLiveQueue: Type.Optional(
    Type.Boolean({ description: 'it is a queue whose log is no copy. Nothing is changed' }),
  ),
  readsOthers: Type.Optional(
    Type.Boolean({ description: 'the group has begun in topics that are not copies' }),
  ),
})
export type CopiedSharesAnswer = Static<typeof CopiedSharesAnswer>
