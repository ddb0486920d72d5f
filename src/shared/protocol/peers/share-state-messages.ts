// Between the leaders of share partitions, which decide, and the coordinators of their groups, which store.

import { bool, i16, i32, i64, list, optional, struct } from '../kafka/fields.ts'
import { shareChange, sharePartitionKey } from '../kafka/share-records.ts'
import { binaryMessage } from './message.ts'

/**
 * A leader takes over a share partition. If the group has no state there, it begins at `start`; -1: it does not begin. The
 * response has the state, and the version that the first write must name.
 */
export const loadShare = binaryMessage({
  name: 'load-share',
  version: 0,
  isIdempotent: true,
  request: { ...sharePartitionKey, leaderEpoch: i32, start: i64 },
  response: { errorCode: i16, version: i64, state: optional(struct(shareChange)) },
})

/**
 * A leader stores changes, for groups of one partition of `__consumer_offsets`. Each raises the version of its state by one,
 * and is refused if that state has another version. `spaceForJobs`: how many more unfinished jobs the group of each write may have.
 * Release 0.4 has only `isFull`, for all groups.
 */
export const writeShares = binaryMessage({
  name: 'write-shares',
  version: 0,
  isIdempotent: true,
  request: { writes: list(struct({ ...sharePartitionKey, version: i64, change: struct(shareChange) })) },
  response: {
    errorCode: i16,
    areTaken: list(bool),
    isFull: bool,
    spaceForJobs: list(i32).tagged(0, 0).omissible(),
  },
})

/** A coordinator tells a leader that states were reset or deleted, or have work that no worker brings about. */
export const remindOfShares = binaryMessage({
  name: 'remind-of-shares',
  version: 0,
  isIdempotent: true,
  request: { partitions: list(struct(sharePartitionKey)) },
  response: {},
})
