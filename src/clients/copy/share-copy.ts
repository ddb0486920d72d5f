import { counted } from 'dmq-wire/base/counted'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { isOldQueue } from '../../shared/metadata/old-queues.ts'
import { DIRECT, MIGRATES } from '../../shared/metadata/share-config.ts'
import type { CopiedShare } from '../../shared/protocol/rest/copy-schemas.ts'
import { type CopiedShareGroup, nameOf, type SourceGroup, type SourceShares, type Target } from './ends.ts'
import type { CopyOptions } from './options.ts'
import type { Planner } from './planner.ts'
import { DEAD_LETTER_TOPIC, renamedGroupConfig, shareGroupName } from './renaming.ts'

export type ShareCopyParts = {
  readonly target: Target
  readonly planner: Planner
  readonly options: CopyOptions
}

type ShareGroup = { readonly groupId: string; readonly shares: SourceShares }

/**
 * Copies share groups: their configs, how far they have come, and their unfinished jobs. A copied topic delivers nothing, so the
 * target keeps what it was given, and that is what the source is compared with.
 */
export class ShareCopy {
  readonly #parts: ShareCopyParts
  /** What the target has taken, as JSON. Null: the group was left alone. */
  readonly #written = new Map<string, string | null>()

  constructor(parts: ShareCopyParts) {
    this.#parts = parts
  }

  /** Gives the target the groups that have changed, or with `isFinal` all. Resolves with those that have members there. */
  async write(groups: readonly SourceGroup[], isFinal: boolean): Promise<string[]> {
    const { target, options } = this.#parts
    const withMembers: string[] = []
    for (const group of shareGroupsIn(groups)) {
      if (this.#isAheadOfSchedule(group)) continue
      const wanted = this.#expected(group)
      const { groupId } = wanted
      const json = JSON.stringify(wanted)
      if (!isFinal && this.#written.get(groupId) === json) continue
      const followsRename =
        groupId === group.groupId && group.shares.topics.some(name => options.renamed.has(name))
      const { outcome, notes } = await target.setShareGroup(wanted, followsRename)
      for (const note of notes) options.tell(`group ${groupId}: ${note}`)
      if (outcome === 'withMembers') withMembers.push(groupId)
      this.#written.set(groupId, outcome === 'set' ? json : null)
    }
    return withMembers
  }

  /** A queue of release 0.7 or 0.8 accepts a record as soon as its schedule has the job. In a copy whose schedule lacks that, the job would be lost. */
  #isAheadOfSchedule({ groupId, shares }: ShareGroup): boolean {
    const schedule = this.#parts.planner.topic(queueLogNameOf(groupId))
    return shares.config?.[DIRECT] === 'true' && schedule?.partitions[0]?.isWhole === false
  }

  /** Returns a line for each group that has changed at the source since it was written. */
  differences(groups: readonly SourceGroup[]): string[] {
    return shareGroupsIn(groups).flatMap(group => {
      const wanted = this.#expected(group)
      const written = this.#written.get(wanted.groupId)
      return written === null || written === JSON.stringify(wanted)
        ? []
        : `the share group ${group.groupId} has changed at the source: stop its workers`
    })
  }

  /** Tells what of these groups does not reach the target as it is. */
  tellLosses(groups: readonly SourceGroup[]): void {
    const { renamed, isFollowing, until, tell } = this.#parts.options
    for (const { groupId, shares } of shareGroupsIn(groups)) {
      const notes = [...shares.notes, ...renamedGroupConfig(renamed, groupId, shares.config ?? {}).notes]
      if (this.#migrationOf(groupId, shares)[MIGRATES] === 'true')
        notes.push(
          `it is a queue of an older release, and becomes a queue when its topic is promoted. If Kafka's share consumers are to read it, give --share-group ${groupId}`,
        )
      if (until !== undefined && shares.config?.[DIRECT] === 'true')
        notes.push('--until does not take its settings back. Check them with dmq queue describe')
      const letters = shares.config?.[DEAD_LETTER_TOPIC]
      if (letters && this.#parts.planner.topic(letters) === undefined)
        notes.push(`its dead-letter queue is not copied. Add --topic ${letters}`)
      // While the source is at work, the number would be another in each round.
      for (const note of [...notes, ...(isFollowing ? [] : this.#repeats(shares))])
        tell(`group ${groupId}: ${note}`)
    }
  }

  /** Kafka tells only the first unfinished offset, and the lag. What else lies behind that offset is done. */
  #repeats({ partitions }: SourceShares): string[] {
    let done = 0
    const unknown: string[] = []
    for (const { lag, next, ...place } of partitions) {
      const end = this.#parts.planner.topic(place.topic)?.source.partitions[place.partition]?.written ?? 0
      if (lag === undefined || end <= next) continue
      if (lag < 0) unknown.push(nameOf(place))
      else done += Math.max(0, end - next - lag)
    }
    const why = 'the source tells only where the first unfinished one is'
    return [
      ...(done === 0 ? [] : [`up to ${counted(done, 'finished record')} will be delivered again: ${why}`]),
      ...(unknown.length === 0
        ? []
        : [`finished records of ${unknown.join(', ')} may be delivered again: ${why}`]),
    ]
  }

  /** Older releases do not tell whether share consumers have read one of their queues. */
  #migrationOf(groupId: string, { config }: SourceShares): Record<string, string> {
    if (config === null || !isOldQueue(config) || config[MIGRATES] === 'false') return {}
    return { [MIGRATES]: `${!this.#parts.options.shareGroups?.includes(groupId)}` }
  }

  /** Returns a group as the target is to have it. It has met no record beyond the end of the copy. */
  #expected({ groupId, shares }: ShareGroup): CopiedShareGroup {
    const { planner, options } = this.#parts
    const partitions = shares.partitions.flatMap(
      ({ topic, partition, next, jobs, heldUntil, ...share }): CopiedShare[] => {
        const copy = planner.topic(topic)?.partitions[partition]
        if (copy?.end == null) return []
        const end = Math.min(next, copy.end)
        const kept = jobs
          .filter(({ first }) => first < end)
          .map(one => ({ ...one, count: Math.min(one.count, end - one.first) }))
        const removed = share.removed?.filter(offset => offset < copy.end!) ?? []
        const rest = { ...(removed.length > 0 && { removed }), ...(heldUntil !== undefined && { heldUntil }) }
        return [{ topic: copy.into, partition, next: end, jobs: kept, ...rest }]
      },
    )
    return {
      groupId: shareGroupName(options.renamed, groupId),
      config: shares.config && {
        ...renamedGroupConfig(options.renamed, groupId, shares.config).config,
        ...this.#migrationOf(groupId, shares),
      },
      topics: shares.topics.flatMap(name => planner.topic(name)?.topic.name ?? []).sort(),
      partitions: partitions.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1)),
    }
  }
}

function shareGroupsIn(groups: readonly SourceGroup[]): ShareGroup[] {
  return groups.flatMap(({ groupId, shares }) => (shares === undefined ? [] : { groupId, shares }))
}
