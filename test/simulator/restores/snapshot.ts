import type { Chance } from '../../harness/chance.ts'
import type { BrokerMachine, DiskSnapshot } from '../brokers/broker-machine.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { type StoredRecord, same } from '../brokers/stored-log.ts'
import type { VirtualBucket } from '../tiers/virtual-bucket.ts'
import type { Drive } from '../world/drive.ts'
import type { TwinWriter } from './twins.ts'

const AGAIN_MS = 200

/** The volume of the voter with which a clone begins. */
export type VoterSnapshot = Pick<Drive, 'uuid' | 'device'> & { readonly id: number }

/** `end`: of the whole log. `promised`: how many of the promised records it has, or has deleted. */
export type SnapshotLog = { readonly end: number; readonly promised: number }

export type BrokerSnapshot = DiskSnapshot & {
  readonly logs: ReadonlyMap<string, SnapshotLog>
  /** True: an old copy of the disk was put back, and no process has read it since. So it may have more than `logs`. */
  readonly isUnread: boolean
}

export type Snapshots = {
  readonly voter: VoterSnapshot
  readonly brokers: ReadonlyMap<number, BrokerSnapshot>
  /** By partition: the records that were committed before the first snapshot, unless the original itself has given them up since. */
  readonly promised: ReadonlyMap<string, readonly StoredRecord[]>
  /** By partition: the highest log start offset that a replica had at any of the snapshots. */
  readonly deletedBefore: ReadonlyMap<string, number>
  /** True if a broker has lost records with its disk before its snapshot. Nothing then tells that they have existed. */
  readonly hasLostDisk: boolean
  /** The keys that the bucket had, or had lost, at any of the snapshots. Its versions bring them back. */
  readonly keys: ReadonlySet<string>
  /** The values that the twins must have, and the number of the first one that no disk can have. */
  readonly committed: readonly string[]
  readonly nextNumber: number
}

export type SnapshotParts = {
  readonly run: BrokerRun
  readonly chance: Chance
  readonly bucket: VirtualBucket
  /** Null: the run has no twins. */
  readonly writer: TwinWriter | null
  /** The topics that the voter must know. */
  readonly topics: readonly string[]
}

/** Copies each volume at a moment of its own, within `spreadMs`. The first is copied at once. */
export async function takeSnapshots(parts: SnapshotParts, spreadMs: number): Promise<Snapshots> {
  const { run, chance, bucket, writer } = parts
  const { timeline, world, trace } = run
  const pass = (ms: number) => new Promise<void>(resolve => timeline.after(ms, resolve))
  while (voterSnapshot(parts) === null) await pass(AGAIN_MS)

  const before = run.recordInvariants.settled()
  const committed = [...(writer?.committed ?? [])]
  const volumes = new Map(world.machines.map(machine => [machine, machine.isWhole ? machine.volume : -1]))
  const keys = new Set([...bucket.memory.objects.keys(), ...bucket.lost])
  const brokers = new Map<number, BrokerSnapshot>()
  let voter: VoterSnapshot | null = null
  let hasLostDisk = false
  const deletedBefore = new Map<string, number>()

  const order = chance.shuffled([null, ...world.machines])
  for (const [i, machine] of order.entries()) {
    // Most gaps are short, and one is long enough for a move.
    if (i > 0 && spreadMs > 0) await pass(chance.between(0, chance.happens(0.4) ? spreadMs : spreadMs / 10))
    if (machine === null)
      for (voter = voterSnapshot(parts); voter === null; voter = voterSnapshot(parts)) await pass(AGAIN_MS)
    else {
      brokers.set(
        machine.id,
        brokerSnapshot(machine, key => before.get(key)?.records ?? []),
      )
      hasLostDisk ||= volumes.get(machine) !== machine.volume || machine.isJournalDamaged
    }
    for (const key of [...bucket.memory.objects.keys(), ...bucket.lost]) keys.add(key)
    for (const { logs } of world.machines)
      for (const [key, { real }] of logs)
        deletedBefore.set(key, Math.max(deletedBefore.get(key) ?? 0, real?.logStart ?? 0))
    trace.note(machine?.id ?? 0, 'snapshot', () =>
      JSON.stringify([...(machine ? brokers.get(machine.id)!.logs : [])]),
    )
  }

  const after = run.recordInvariants.settled()
  const promised = [...before].filter(([key, { lossyEpoch }]) => after.get(key)?.lossyEpoch === lossyEpoch)
  return {
    voter: voter!,
    brokers,
    promised: new Map(promised.map(([key, { records }]) => [key, records])),
    deletedBefore,
    hasLostDisk,
    keys,
    committed,
    nextNumber: writer?.nextNumber ?? 0,
  }
}

/** Any voter that runs will do, although it may lag. Null: there is none. */
function voterSnapshot({ run, chance, topics }: SnapshotParts): VoterSnapshot | null {
  const fit = run.cluster.processes.filter(({ machine: { drive }, node }) => {
    const isVoter = node?.consensus.configuration?.voters.some(({ uuid }) => uuid === drive.uuid)
    return isVoter && !drive.rotten && topics.every(name => node!.metadata.image.topic(name) !== undefined)
  })
  if (fit.length === 0) return null
  const { id, drive } = chance.pick(fit).machine
  return { id, uuid: drive.uuid, device: drive.device.killed() }
}

function brokerSnapshot(
  machine: BrokerMachine,
  promisedOf: (key: string) => readonly StoredRecord[],
): BrokerSnapshot {
  const logs = Array.from(machine.logs, ([key, { records, durableEnd, cutAt }]) => {
    const end = machine.isJournalDamaged ? 0 : Math.min(durableEnd, cutAt)
    const wanted = promisedOf(key)
    const lacking = wanted.findIndex((record, offset) => offset >= end || !same(record, records[offset]))
    const log = { end: records.length, promised: lacking < 0 ? wanted.length : lacking }
    return [key, log] as const
  })
  const isUnread = machine.hasServed && !machine.isWhole && logs.length === 0
  return { ...machine.snapshot(), logs: new Map(logs), isUnread }
}
