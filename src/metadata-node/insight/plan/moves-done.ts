import type { IsrChange } from '../../../shared/metadata/commands/update-isr.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { membersOf } from '../../../shared/metadata/replication.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import { inParts } from '../../controller/in-parts.ts'
import type { Intent } from '../../controller/proposer.ts'

/** Returns the commands with which leaders would end the moves. They say that every target broker that is active has caught up. */
export function movesDone(image: Image, rows: Iterable<number>): Intent[] {
  const byLeader = new Map<number, IsrChange[]>()
  for (const row of rows) {
    const partition = image.partition(row)
    const { leader, reassignment } = partition
    if (leader === null || reassignment === null) continue
    const changes = byLeader.get(leader) ?? []
    byLeader.set(leader, changes)
    changes.push(caughtUp(image, partition, reassignment.target))
  }
  return [...byLeader].flatMap(([leader, changes]) => reports(image, leader, changes))
}

function caughtUp(image: Image, partition: Partition, target: readonly number[]): IsrChange {
  const { topicId, id, leaderEpoch, partitionEpoch, replicas, isr } = partition
  const members = new Set([...membersOf(replicas, isr), ...target.filter(image.isActive)])
  const newIsr = [...members].map(brokerId => ({ brokerId, brokerEpoch: epochOf(image, brokerId) }))
  const { name } = image.topicById(topicId)!
  return { topic: name, topicId, partition: id, leaderEpoch, partitionEpoch, newIsr }
}

function reports(image: Image, brokerId: number, changes: readonly IsrChange[]): Intent[] {
  const brokerEpoch = epochOf(image, brokerId)
  return inParts(changes).map(some => ({ type: 'UpdateISRCommand', brokerId, brokerEpoch, changes: some }))
}

function epochOf(image: Image, brokerId: number): number {
  return image.broker(brokerId)!.brokerEpoch
}
