import type { Decision } from '../decision.ts'
import type { Image } from '../image.ts'

/** Sets limits for moves. A limit that is left out stays as it is. */
export type ThrottleMovesCommand = {
  readonly type: 'ThrottleMovesCommand'
  readonly time: number
  /** Number of partitions that may be moved at a time from now on; 0: none. Moves that have begun go on. Null: as the controller is configured. */
  readonly movesMax?: number | null
  /** Bytes per second that a storage node may receive for moves, and may send for them. Null: as many as it can. */
  readonly moveBytesPerSecond?: number | null
}

export function decide({ cluster }: Image, command: ThrottleMovesCommand): Decision {
  const { movesMax: movesBefore = null, moveBytesPerSecond: rateBefore = null, ...others } = cluster
  const { movesMax = movesBefore, moveBytesPerSecond = rateBefore } = command
  if (movesMax === movesBefore && moveBytesPerSecond === rateBefore) return { changes: [] }
  const limits = {
    ...(movesMax === null ? {} : { movesMax }),
    ...(moveBytesPerSecond === null ? {} : { moveBytesPerSecond }),
  }
  return { changes: [{ kind: 'clusterSet', cluster: { ...others, ...limits } }] }
}
