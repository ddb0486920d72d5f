/**
 * Status of a broker: it says what the broker may do. ONLINE: everything. DRAINING: it stays in ISRs, but gets no new
 * replicas, and leads only partitions that no other broker can lead. SHUTTING_DOWN: it has left every ISR and ends as soon
 * as the others know. OFFLINE: fenced. Only the controller knows whether a broker is late.
 */
export type BrokerStatus = 'ONLINE' | 'DRAINING' | 'SHUTTING_DOWN' | 'OFFLINE'

/** Returns whether a broker with this status may lead, and be in ISRs. */
export function isActiveStatus(status: BrokerStatus): boolean {
  return status === 'ONLINE' || status === 'DRAINING'
}

/** Order to free a broker. DRAIN: its leaderships go. DECOMMISSION: its replicas go as well. It outlasts restarts of the broker. */
export type Drain = {
  readonly mode: 'DRAIN' | 'DECOMMISSION'
  readonly since: number
  /** Numbers of partitions that it led, and of replicas that it held, when the drain began. */
  readonly leaders: number
  readonly replicas: number
}

/** Why a broker takes no records of clients. `copies` false: it takes none from its leaders either. */
export type WriteFault = { readonly reason: string; readonly copies: boolean }

export type Listener = { readonly name: string; readonly host: string; readonly port: number }

/** Data that a process gives about itself when it registers. */
export type BrokerRegistration = {
  readonly brokerId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** The first broker of its machine; see `shared/base/hosts.ts`. Left out: it is that broker, or alone there. */
  readonly hostId?: number
  readonly resources: Readonly<Record<string, number>>
  readonly listeners: readonly Listener[]
  /** Random, new with every process start. Null: a plain client that any heartbeat keeps alive. */
  readonly incarnationId: string | null
  readonly pairedMetadataServiceId: number | null
}

/** Returns the fields of a registration in their fixed order, without fields that a newer release may have added. */
export function registrationOf(given: BrokerRegistration): BrokerRegistration {
  const { brokerId, host, port, rack, resources, listeners, incarnationId, pairedMetadataServiceId } = given
  const always = { brokerId, host, port, rack, resources, listeners, incarnationId, pairedMetadataServiceId }
  return given.hostId === undefined ? always : { ...always, hostId: given.hostId }
}

/** Partitions by the ids of their topics. */
export type ByTopic<T> = Readonly<Record<string, readonly T[]>>

/** A disk on which a broker has served, and without which it has started since. It may only be unmounted. */
export type MissingDisk = {
  /** The epoch under which it served last. The disk names that epoch when it returns. */
  readonly brokerEpoch: number
  /** Set if that process never served. It may not have heard its epoch, and the disk then names this id. */
  readonly incarnationId: string | null
  /** The length of its journal. A disk with a shorter one is an old copy. */
  readonly journalFrames: number
  /** Partitions of which it had a whole copy while no other replica was in sync, each with its leader epoch then. */
  readonly lastCopies: ByTopic<readonly [partition: number, leaderEpoch: number]>
  /** Partitions that an operator has let go on without it. */
  readonly givenUp: ByTopic<number>
}

/** Left out of a broker that has always come back with its disk. */
export type DiskHistory = {
  /** Set from a start without the disk until that is back, or all replicas are in sync again. Epoch milliseconds. */
  readonly diskMissingSince?: number
  /** The newest last. */
  readonly missingDisks?: readonly MissingDisk[]
  /** Partitions that went on without the disk with which this process has started. Their logs there become kept logs. */
  readonly strayLogs?: ByTopic<number>
}

/** Returns the fields that are set, without fields that a newer release may have added. */
export function diskHistoryOf({
  diskMissingSince,
  missingDisks = [],
  strayLogs = {},
}: { [K in keyof DiskHistory]?: DiskHistory[K] | undefined }): DiskHistory {
  return {
    ...(diskMissingSince === undefined ? {} : { diskMissingSince }),
    ...(missingDisks.length === 0 ? {} : { missingDisks }),
    ...(Object.keys(strayLogs).length === 0 ? {} : { strayLogs }),
  }
}

export type Broker = BrokerRegistration &
  DiskHistory & {
    readonly status: BrokerStatus
    readonly statusReason: string
    readonly statusSince: number
    readonly drain: Drain | null
    /** Left out: it can write. With a fault it is DRAINING, as if an operator had said so. */
    readonly fault?: WriteFault & { readonly since: number }
    /** Version at which this incarnation registered: unique, and growing with each incarnation. */
    readonly brokerEpoch: number
    readonly registeredAt: number
    readonly modifiedAt: number
  }

/** Returns the broker in another status. ONLINE becomes DRAINING while the broker is being drained, or cannot write. */
export function withStatus(
  broker: Broker,
  status: Exclude<BrokerStatus, 'DRAINING'>,
  statusReason: string,
  time: number,
): Broker {
  const shown =
    status === 'ONLINE' && (broker.drain !== null || broker.fault !== undefined) ? 'DRAINING' : status
  const statusSince = shown === broker.status ? broker.statusSince : time
  const reason = status === 'ONLINE' ? (broker.fault?.reason ?? statusReason) : statusReason
  return { ...broker, status: shown, statusReason: reason, statusSince, modifiedAt: time }
}
