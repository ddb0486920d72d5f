import type { Timer } from '../../../shared/io/clock.ts'
import type { Group } from '../../groups/classic/group.ts'
import type { ConsumerGroup } from '../../groups/consumer/consumer-group.ts'
import type { WrittenGroup } from './stored-groups.ts'

/** A group, as its log has it. */
export type LoggedGroup = {
  readonly id: string
  /** The committed state, which every later coordinator will know. */
  readonly committed: WrittenGroup
  /** The written state, including changes that are not committed yet. */
  readonly written: WrittenGroup
}

/** One group, and what its log says of it. */
export type GroupAndOffsets = LoggedGroup & { readonly group: Group | ConsumerGroup }

/** The same, for its coordinator. */
export type LoadedGroup = LoggedGroup & {
  group: Group | ConsumerGroup
  /** Fires when a member may have been silent for too long. */
  timer: Timer | null
  timerAt: number
}
