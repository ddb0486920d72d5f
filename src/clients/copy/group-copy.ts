import { messageOf } from 'dmq-wire/base/errors'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { DIRECT, queueOfRedrive } from '../../shared/metadata/share-config.ts'
import type { CopiedGroup } from '../../shared/protocol/rest/copy-schemas.ts'
import { GroupsIncomplete, type GroupsLeft, type Source, type SourceGroup, type Target } from './ends.ts'
import { type CopyOptions, matches } from './options.ts'
import type { Outages, Subject } from './outages.ts'
import { GaveUp } from './patience.ts'
import type { Planner } from './planner.ts'
import { shareGroupName } from './renaming.ts'
import { ShareCopy } from './share-copy.ts'

const READING: Subject = { key: ' read groups', text: 'not all groups are read' }
const SETTING: Subject = { key: ' set groups', text: 'not all groups are set' }

export type GroupCopyParts = {
  readonly source: Source
  readonly target: Target
  readonly planner: Planner
  readonly outages: Outages
  readonly options: CopyOptions
}

/** Copies the committed offsets of consumer groups, and the states of share groups. Records go on while a coordinator is away. */
export class GroupCopy {
  readonly shares: ShareCopy
  readonly #parts: GroupCopyParts
  #all: readonly SourceGroup[] = []
  #isComplete = false

  constructor(parts: GroupCopyParts) {
    this.#parts = parts
    this.shares = new ShareCopy(parts)
  }

  /** All wanted groups as they were read last, also those that read other topics. */
  get all(): readonly SourceGroup[] {
    const { planner, options } = this.#parts
    // The configs of a queue go only where its log goes. The planner decides that after the groups are read.
    return this.#all.filter(({ groupId, shares }) => {
      const log = queueLogNameOf(queueOfRedrive(groupId) ?? groupId)
      const into = shares?.config?.[DIRECT] === 'true' ? planner.topic(log)?.topic.name : undefined
      const isApart = into !== undefined && into !== queueLogNameOf(shareGroupName(options.renamed, groupId))
      return !planner.isLeftOut(log) && !isApart
    })
  }

  /** The groups that have offsets in copied topics. */
  get copied(): SourceGroup[] {
    return this.all.filter(({ offsets, shares }) =>
      (shares?.topics ?? offsets.map(({ topic }) => topic)).some(
        topic => this.#parts.planner.topic(topic) !== undefined,
      ),
    )
  }

  get faults(): string[] {
    return [...this.#missingGroups, ...this.#missingLogs]
  }

  /** Without its log a queue has no jobs, and runs its events again. */
  get #missingLogs(): string[] {
    return this.copied
      .filter(({ shares }) => this.#parts.source.isCluster && shares?.config?.[DIRECT] === 'true')
      .map(({ groupId }) => queueLogNameOf(groupId))
      .filter(log => this.#parts.planner.topic(log) === undefined)
      .map(
        log =>
          `${log}: it has the jobs of a queue, and the source does not show it. Its user needs READ and DESCRIBE_CONFIGS on it`,
      )
  }

  /** The consumers of a misspelt group would read everything again, or skip it, and nothing can be added to a topic that is open. */
  get #missingGroups(): string[] {
    return (this.#isComplete ? (this.#parts.options.groups ?? []) : [])
      .filter(pattern => !this.copied.some(({ groupId }) => matches([pattern], groupId)))
      .map(
        pattern =>
          `--group ${pattern}: the source shows no such group with offsets in these topics. Give each group its own --group`,
      )
  }

  /** True: every group of the source is wanted and was read, and none is copied. */
  get areNone(): boolean {
    return this.#isComplete && this.#parts.options.groups?.length === 0 && this.copied.length === 0
  }

  async read(): Promise<void> {
    const { source, options, outages } = this.#parts
    const patterns = options.groups
    if (patterns === null) return
    const began = options.clock.monotonic()
    let found: readonly SourceGroup[]
    try {
      found = await outages.retry(() => source.groups())
      this.#isComplete = true
      outages.end(READING)
    } catch (error) {
      const cause = error instanceof GaveUp ? error.cause : error
      if (!(cause instanceof GroupsIncomplete)) throw error
      found = cause.groups
      this.#isComplete = false
      outages.fail(READING, messageOf(cause), began)
    }
    // Without the group that has redriven its letters, a queue would offer those again.
    this.#all = found.filter(({ groupId }) => {
      const queue = queueOfRedrive(groupId) ?? groupId
      return matches(patterns, groupId) || matches(patterns, queue)
    })
  }

  /** Returns the groups as the target is to have them. One that is ahead of the copy is set to its end. */
  get expected(): CopiedGroup[] {
    return this.all.map(({ groupId, offsets }) => ({
      groupId,
      offsets: offsets.flatMap(one => {
        const copy = this.#parts.planner.topic(one.topic)?.partitions[one.partition]
        return copy?.end == null ? [] : { ...one, topic: copy.into, offset: Math.min(one.offset, copy.end) }
      }),
    }))
  }

  /** Gives the target the groups as they were read last. */
  async write(): Promise<void> {
    const { outages, options, target } = this.#parts
    // A backup has to learn of a group whose offsets were all deleted. A cluster deletes none before the end.
    const groups = this.expected.filter(({ offsets }) => offsets.length > 0 || !target.isCluster)
    const left = await outages.attempt(SETTING, () => this.set(groups, false))
    for (const groupId of left?.withMembers ?? [])
      options.tell(`group ${groupId} has members at the target, and is left alone`)
    for (const groupId of left?.ahead ?? [])
      options.tell(
        `group ${groupId} has read further at the target than at the source. Only --finish sets it back`,
      )
  }

  /** Sets these consumer groups, and all share groups. */
  async set(groups: readonly CopiedGroup[], isExact: boolean): Promise<GroupsLeft> {
    const topics = this.#parts.planner.topics
      .filter(({ partitions }) => partitions.every(({ end }) => end !== null))
      .map(({ topic }) => topic.name)
    const { withMembers, ahead } = await this.#parts.target.setGroups({ groups, topics, isExact })
    return { withMembers: [...withMembers, ...(await this.shares.write(this.copied, isExact))], ahead }
  }
}
