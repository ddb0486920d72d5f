import { counted } from 'dmq-wire/base/counted'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { Loss } from '../../../shared/protocol/rest/group-schemas.ts'
import { isNearRetention } from '../../../shared/protocol/rest/near-retention.ts'
import { totalLoss } from '../figures/group-losses.ts'
import type { GroupLag } from '../figures/round.ts'
import { advice, dmq } from './advice.ts'
import { type Finding, finding } from './finding.ts'

const PARTITIONS_TOLD = 20
/** Many groups that were given up must not crowd out the other findings of a cluster. */
const GROUPS_TOLD = 5

type Used = TopicPartition & { readonly retentionUsed?: number | null }

/** Tells what retention has deleted before a group read it, and what it is about to delete. */
export function retentionFindings(
  groupId: string,
  losses: readonly Loss[],
  offsets: readonly Used[],
): Finding[] {
  return [...deletedUnread(groupId, losses), ...nearsRetention(groupId, offsets)]
}

function deletedUnread(groupId: string, losses: readonly Loss[]): Finding[] {
  if (losses.length === 0) return []
  const because = firstOf(
    losses.toSorted((a, b) => b.offsets - a.offsets),
    PARTITIONS_TOLD,
    ({ topic, partition, offsets, skippedAt }) =>
      finding(
        'DELETED_UNREAD',
        `${topic}-${partition} has lost ${counted(offsets, 'offset')}, ${skippedAt === null ? 'and begins behind the committed one' : 'and its consumer has gone on behind the gap'}`,
        skippedAt === null ? {} : { since: skippedAt },
      ),
    left => finding('DELETED_UNREAD', `${counted(left, 'more partition')} with a smaller loss`),
  )
  const remedy = losses.some(({ skippedAt }) => skippedAt === null)
    ? advice`get them again from their source or a backup, and start its consumers. With auto.offset.reset=latest they would also skip what is left; ${dmq('group reset-offsets', [groupId], { '--shift': '0' })} moves just these partitions to their first record. If nobody needs the group: ${dmq('group delete', [groupId])}`
    : 'get them again from their source or a backup, and make its consumers faster or the retention longer. This is told for an hour'
  return [
    finding('DELETED_UNREAD', `group ${groupId} has lost records: ${lossText(totalLoss(losses))}`, {
      because,
      remedy,
    }),
  ]
}

function nearsRetention(groupId: string, offsets: readonly Used[]): Finding[] {
  const near = offsets.filter(({ retentionUsed }) => isNearRetention(retentionUsed)).sort(byUse)
  if (near.length === 0) return []
  const because = firstOf(
    near,
    PARTITIONS_TOLD,
    ({ topic, partition, retentionUsed }) =>
      finding('NEARS_RETENTION', `in ${topic}-${partition}, ${useText(retentionUsed!)}`),
    left => finding('NEARS_RETENTION', `${counted(left, 'more partition')} with more time`),
  )
  const remedy = advice`let its consumers catch up, or raise retention.ms and retention.bytes: ${dmq('topic alter', [near[0]!.topic], { '--config': ['retention.ms=-1', 'retention.bytes=-1'] })} keeps everything, as long as the disks have room`
  return [
    finding('NEARS_RETENTION', `group ${groupId} is about to lose records to retention`, { because, remedy }),
  ]
}

/** The same for all groups, each finding with the name of its group. */
export function retentionFindingsOfAll(
  groups: readonly GroupLag[],
): { readonly name: string | null; readonly found: Finding }[] {
  const tell = (
    code: Finding['code'],
    all: readonly GroupLag[],
    fact: string,
    detail: (group: GroupLag) => string,
  ) =>
    firstOf<GroupLag, { name: string | null; found: Finding }>(
      all,
      GROUPS_TOLD,
      group => {
        const remedy = advice`${dmq('explain group', [group.name])} names the partitions, and what to do`
        return {
          name: group.name,
          found: finding(code, `group ${group.name || '""'} ${fact}: ${detail(group)}`, { remedy }),
        }
      },
      left => ({ name: null, found: finding(code, `the same holds for ${counted(left, 'more group')}`) }),
    )
  const lost = groups
    .filter(({ lostOffsets }) => (lostOffsets ?? 0) > 0)
    .sort((a, b) => b.lostOffsets! - a.lostOffsets!)
  const near = groups
    .filter(({ retentionUsed, lostOffsets }) => !lostOffsets && isNearRetention(retentionUsed))
    .sort(byUse)
  return [
    ...tell('DELETED_UNREAD', lost, 'has lost records', ({ lostOffsets }) => lossText(lostOffsets!)),
    ...tell('NEARS_RETENTION', near, 'is about to lose records', ({ retentionUsed }) =>
      useText(retentionUsed!),
    ),
  ]
}

export function lossText(offsets: number): string {
  return `${counted(offsets, 'offset')} ${offsets === 1 ? 'was' : 'were'} deleted before it had read ${offsets === 1 ? 'that' : 'them'}`
}

export function useText(retentionUsed: number): string {
  return retentionUsed >= 1
    ? 'its oldest unread record is due for deletion'
    : `its lag has reached ${Math.floor(100 * retentionUsed)} % of the retention`
}

function byUse(a: Pick<Used, 'retentionUsed'>, b: Pick<Used, 'retentionUsed'>): number {
  return b.retentionUsed! - a.retentionUsed!
}

function firstOf<T, Told>(
  all: readonly T[],
  max: number,
  tell: (one: T) => Told,
  rest: (left: number) => Told,
): Told[] {
  return [...all.slice(0, max).map(tell), ...(all.length > max ? [rest(all.length - max)] : [])]
}
