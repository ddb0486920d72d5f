// What a storage node is assembled from. The server, `dmq/testing` and the simulator differ only in these.

import type { ForeignNodes, Sender } from '../../shared/base/foreign-nodes.ts'
import type { ObjectStore } from '../../shared/io/bucket.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { OnClosing } from '../../shared/io/closing.ts'
import type { ClusterKey } from '../../shared/io/cluster-key.ts'
import type { Disk } from '../../shared/io/disk.ts'
import type { DiskSpace } from '../../shared/io/disk-space.ts'
import type { HttpClient } from '../../shared/io/http-client.ts'
import type { Service } from '../../shared/io/services.ts'
import type { SessionDialer } from '../../shared/io/session.ts'
import type { Sockets } from '../../shared/io/sockets.ts'
import type { Security } from '../../shared/security/security.ts'
import type { BrokerParts } from '../../storage-node/broker/broker.ts'
import type { KeptLogs } from '../../storage-node/broker/cleanup/kept-logs.ts'
import type { BrokerLimits } from '../../storage-node/broker/limits.ts'
import type { TierOptions } from '../../storage-node/broker/tiers/tiers.ts'
import type { CoordinatorsOptions, CoordinatorsParts } from '../../storage-node/coordinators/coordinators.ts'
import type { KafkaGate } from '../../storage-node/kafka-api/kafka-api.ts'
import type { MetadataCopy } from '../../storage-node/node/copy/metadata-copy.ts'
import type { BrokerEvents } from '../../storage-node/node/events.ts'
import type { LastRegistration } from '../../storage-node/node/last-registration.ts'
import type { StorageNodeOptions } from '../../storage-node/node/storage-node-parts.ts'
import type { Rewriter } from '../../storage-node/records/compaction/rewriter.ts'
import type { Records } from '../../storage-node/records/records.ts'
import type { RegistryParts } from '../../storage-node/registry/registry.ts'
import type { StorageContext } from '../../storage-node/rest-api/context.ts'
import type { JobsParts } from '../../storage-node/wiring/jobs.ts'
import type { Log } from '../log/logger.ts'
import type { KafkaServerOptions } from './kafka-server.ts'

export type AssemblyOptions = {
  readonly self: Omit<
    StorageNodeOptions,
    'resources' | 'incarnationId' | 'unansweredId' | 'previousBrokerEpoch' | 'damaged'
  >
  /** The nodes that the operator has configured. */
  readonly services: {
    readonly metadata: readonly Pick<Service, 'id' | 'url' | 'host' | 'port'>[]
    readonly storage: readonly Pick<Service, 'id' | 'hostId'>[]
  }
  readonly freeBytesMin: number
  readonly broker: Partial<BrokerLimits>
  readonly tiers: NonNullable<TierOptions['limits']>
  readonly coordinators: CoordinatorsOptions
  readonly jobs: JobsParts['budgets']
  readonly schemaBytesMax: number
  readonly kafka: KafkaServerOptions
}

/** What the disk had at the start. Records are recovered before the node registers, since its registration says whether all are there. */
export type RecoveredDisk = {
  readonly records: Records
  readonly keptLogs: KeptLogs
  readonly registration: LastRegistration
}

export type AssemblyWorld = Pick<StorageContext, 'equipment' | 'whyNoVoter'> & {
  readonly disk: Disk
  readonly diskSpace: () => DiskSpace
  readonly clock: Clock
  /** {@link BrokerParts.expiryClock} */
  readonly expiryClock: Clock
  /** Takes the place of `expiryClock` for all but the coordinators. The simulator shortens its long timers. */
  readonly cleanupClock?: Clock
  readonly uuid: () => string
  readonly key: ClusterKey
  readonly security: Security
  /** The empty copy of the metadata, which `security` reads. */
  readonly copy: MetadataCopy
  readonly network: {
    readonly http: (sender: () => Omit<Sender, 'kind' | 'id'>) => HttpClient
    readonly toController: SessionDialer
    readonly toBrokers: SessionDialer
    readonly requestServer: Sockets['requestServer']
  }
  /** Null: this node has none. */
  readonly bucket: ObjectStore | null
  readonly formats: RegistryParts['formats']
  /** {@link BrokerParts.rewriter} */
  readonly rewriter?: Rewriter | undefined
  readonly gate?: KafkaGate | undefined
}

export type AssemblyEvents = Pick<JobsParts, 'onLetterFault' | 'onEviction'> &
  Pick<CoordinatorsParts, 'full' | 'onRebalance' | 'transactionLost'> &
  Pick<BrokerParts, 'observer'> & {
    readonly node: BrokerEvents
    readonly records: BrokerParts['events']
    readonly tiers: TierOptions['events']
    readonly strangers: ForeignNodes
    /** Gets the lines about free space. */
    readonly log: Log
    readonly onClosing: OnClosing
    readonly onBug: (error: unknown, name: string) => void
    /** Called when the copy of the metadata is loaded, before anything is built on it. It may throw, to refuse the start. */
    readonly loaded?: () => void
  }
