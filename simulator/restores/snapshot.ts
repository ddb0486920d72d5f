import type { Image } from '../../src/shared/metadata/image.ts'
import type { DiskSnapshot } from '../brokers/broker-machine.ts'
import type { BrokerWorld } from '../brokers/world.ts'
import type { Drive } from '../world/drive.ts'

/** The volume of the voter that leads, with which a clone begins. */
export type VoterSnapshot = Pick<Drive, 'uuid' | 'device'> & {
  readonly id: number
  /** Where all replicas are. Volumes from before and after a move do not fit together, with or without tiers. */
  readonly placement: string
}

export type BrokersSnapshot = {
  readonly disks: ReadonlyMap<number, DiskSnapshot>
  /** By partition: the end of its longest log. */
  readonly ends: ReadonlyMap<string, number>
}

/** Null: there is no controller now. */
export function voterSnapshot({ controller }: BrokerWorld): VoterSnapshot | null {
  if (controller === null) return null
  const { machine, node } = controller.process
  const { uuid, device, rotten } = machine.drive
  const { consensus, metadata } = node!
  if (rotten || !consensus.configuration!.voters.some(voter => voter.uuid === uuid)) return null
  return { id: machine.id, uuid, device: device.killed(), placement: placementOf(metadata.image) }
}

function placementOf(image: Image): string {
  const partitions = image.topicNames.flatMap(name => image.partitionsOf(image.topic(name)!))
  return JSON.stringify(partitions.map(({ topicId, replicas }) => [topicId, replicas]))
}

export function brokersSnapshot({ machines }: BrokerWorld): BrokersSnapshot {
  const ends = new Map<string, number>()
  for (const { logs } of machines)
    for (const [key, { records }] of logs) ends.set(key, Math.max(records.length, ends.get(key) ?? 0))
  return { disks: new Map(machines.map(machine => [machine.id, machine.snapshot()])), ends }
}
