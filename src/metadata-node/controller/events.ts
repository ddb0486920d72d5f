import type { OtherClock } from './clock-watch.ts'
import type { CommandEvent } from './command-events.ts'

/** Events that the controller reports to its log; `server/` gives each a line. */
export type ControllerEvents = {
  /** A command has changed the metadata. */
  done(event: CommandEvent & { text: string }): void
  /** The broker is back with a disk that lacks records which were synced there. It leaves all ISRs. */
  brokerLacksRecords(event: { brokerId: number }): void
  /** Most brokers were lost at the same moment: this node may be the one that is cut off. */
  manyLost(event: { brokerIds: readonly number[] }): void
  pushFailed(event: { brokerId: number; url: string; reason: string }): void
  pushRecovered(event: { brokerId: number; url: string; version: number }): void
  /** A node has other metadata than this controller had at the same version. */
  diverged(event: {
    kind: 'metadata' | 'storage'
    nodeId: number
    version: number
    stateHash: string
    expected: string
  }): void
  /** The clock of another node is ahead of this controller's, or (less than 0) behind it. */
  clockOff(event: { kind: OtherClock; nodeId: number; aheadMs: number }): void
  /** The time of the metadata is ahead of this new controller's clock: an earlier controller's clock was ahead, or this one is behind. */
  metadataAhead(event: { aheadMs: number }): void
  /** A metadata node still lacks a version that this controller had at the node's previous heartbeat. */
  metadataBehind(event: { nodeId: number; version: number; expected: number }): void
}
