import type { ForeignNodes } from '../../shared/base/foreign-nodes.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { Disk } from '../../shared/io/disk.ts'
import type { Respond, SessionDialer } from '../../shared/io/session.ts'
import type { StorageHealth } from '../../shared/protocol/rest/storage-health.ts'
import type { MetadataCopy } from './copy/metadata-copy.ts'
import type { DiskWatchParts } from './disk-watch.ts'
import type { BrokerEvents } from './events.ts'
import type { LastRegistration } from './last-registration.ts'
import type { MetadataNodes } from './metadata-nodes.ts'
import type { RegistrationOptions } from './registration.ts'

export type StorageNodeOptions = Omit<RegistrationOptions, 'listeners'> & {
  /** Metadata node to pull from first; null: this node chooses one. */
  readonly pairedMetadataServiceId: number | null
  /** Time for which a failing pair is waited for, before another one takes its place. */
  readonly pairTimeoutMs?: number
  readonly heartbeatIntervalMs: number
  /** Folder of the metadata copy. */
  readonly folder: string
}

export type StorageNodeParts = DiskWatchParts & {
  readonly metadataNodes: MetadataNodes
  readonly dialer: SessionDialer
  readonly disk: Disk
  readonly clock: Clock
  readonly events: BrokerEvents
  /** Left out: foreign nodes are refused without a log line. */
  readonly strangers?: ForeignNodes
  /** Copy that takes the metadata; a new one by default. */
  readonly copy?: MetadataCopy
  /** Keeps the last registration on disk. */
  readonly lastRegistration?: Pick<LastRegistration, 'registers' | 'registered' | 'lost'>
}

/** Calls from a storage node to the parts that are built on it. It gets them when it starts, since these parts need the node first. */
export type StorageNodeHooks = Pick<RegistrationOptions, 'listeners'> & {
  /** Answers what the controller asks on the session. */
  readonly respond: Respond
  /** Called when the metadata has changed, or this process may have become one that serves. */
  readonly changed?: () => void
  readonly health?: () => StorageHealth
  /** Returns why the node cannot take records; null: it can. */
  readonly recordsFault?: () => string | null
}
