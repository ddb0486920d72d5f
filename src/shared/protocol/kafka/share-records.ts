import { bool, i8, i16, i32, i64, list, type Message, optional, struct, text, uuid } from './fields.ts'

/** `storage-node/shares/job.ts` and `storage-node/shares/share-state.ts` explain these fields. States and causes are numbered. */
const job = {
  state: i8,
  deliveryCount: i16,
  time: i64,
  lock: i64,
  owner: optional(
    struct({
      name: text,
      isSession: bool,
      lockMs: i32,
      request: text,
      call: text,
      since: i64.tagged(0, 0).omissible(),
    }),
  ),
  cause: i8,
  reason: text,
  /** 0: the same as `lock`. */
  firstLock: i64.tagged(0, 0),
}

const offsetRanges = list(struct({ first: i64, end: i64 }))

export const shareChange = {
  progress: struct({
    stateEpoch: i64,
    nextOffset: i64,
    nextEpoch: i32,
    locks: i64,
    deleted: i64,
    removed: list(i64).tagged(0, 0),
    allowedAtUs: i64.tagged(1, 0),
    heldUntil: i64.tagged(2, 0),
    finished: i64.tagged(3, 0),
    failed: i64.tagged(4, 0),
    uncommitted: i64.tagged(5, 0),
  }),
  /** A job that several ranges have stands here once. */
  jobs: list(struct(job)),
  /** `job`: its place in `jobs`; -1: these offsets are done. */
  ranges: list(struct({ first: i64, count: i32, job: i32, key: i64.tagged(0, 0) })),
  deaths: optional(struct({ forgottenLock: i64, added: list(struct({ offset: i64, lock: i64 })) }))
    .tagged(0, 0)
    .omissible(),
  ends: optional(
    struct({
      isWhole: bool,
      accepted: offsetRanges,
      dead: offsetRanges,
      takenIn: optional(struct({ schedule: uuid, ranges: offsetRanges, round: i64.tagged(0, 0) }))
        .tagged(0, 0)
        .omissible(),
    }),
  )
    .tagged(1, 0)
    .omissible(),
}
export type StoredChange = Message<typeof shareChange>

export const sharePartitionKey = { group: text, topicId: uuid, partition: i32 }
export type SharePartitionKey = Message<typeof sharePartitionKey>

/** The value of a share partition in `__consumer_offsets`. Unless it is whole, it changes the state that earlier records have made. */
export const sharePartitionValue = {
  isWhole: bool,
  version: i64,
  leaderEpoch: i32,
  change: struct(shareChange),
}
export const shareGroupValue = { epoch: i32 }
export const shareMemberValue = {
  epoch: i32,
  previousEpoch: i32,
  rackId: text.nullable(),
  clientId: text,
  clientHost: text,
  subscribedTopicNames: list(text),
}
