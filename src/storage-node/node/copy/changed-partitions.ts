import type { Change } from '../../../shared/metadata/change.ts'
import type { ClusterRow } from '../../../shared/metadata/cluster-row.ts'
import type { Command } from '../../../shared/metadata/command.ts'

/** Changed rows of the image, which may hold another partition by now, and changed topics with all that is theirs. */
export type Changed = {
  readonly rows: readonly (Int32Array | readonly number[])[]
  readonly topicIds: ReadonlySet<string>
}

/**
 * How far a change of the metadata reaches. A set: it has only added topics, and changed the configs of these groups, as a new
 * queue does. All other queues are as they were. Null: it may concern any.
 */
export type ChangedGroups = ReadonlySet<string> | null

/** Keeps the partitions that have changed since the last call of `take`, so that the work of the caller grows with the changes alone. */
export class ChangedPartitions {
  #rows: (Int32Array | readonly number[])[] = []
  #topicIds = new Set<string>()
  #isAll = true
  #hasGoneBack = false
  /** The cluster config as last seen. A change of it affects every partition. Null: not seen yet for this image. */
  #config = ''
  /** Undefined: no command was noted. */
  #groups: Set<string> | null | undefined = null

  /** `command`: the one that has made them, if that is known. */
  note(changes: readonly Change[], command?: Command): void {
    if (this.#groups === undefined) this.#groups = new Set()
    if (command?.type === 'ChangeOwnConfigCommand' && command.kind === 'group')
      this.#groups?.add(command.name)
    else if (command?.type !== 'CreateTopicCommand') this.#groups = null
    for (const change of changes) {
      if (change.kind === 'partitionChanged' || change.kind === 'tierSet') this.#rows.push([change.row])
      else if (change.kind === 'partitionsChanged') this.#rows.push(change.changed.rows)
      else if ('topic' in change) this.#topicIds.add(change.topic.id)
      else if (change.kind === 'clusterSet') this.#noteConfig(change.cluster)
    }
  }

  /** Any partition may have other limits now. Those of groups do not count here. */
  #noteConfig({ config, ownConfigs }: ClusterRow): void {
    const text = JSON.stringify([config, ownConfigs?.filter(({ kind }) => kind === 'broker')])
    if (text !== this.#config) this.noteAll()
    this.#config = text
  }

  /** Notes that everything may have changed, as when another image has come. */
  noteAll(): void {
    this.#isAll = true
    this.#groups = null
    this.#config = ''
    this.#rows = []
    this.#topicIds = new Set()
  }

  /** Notes an image that does not follow from the one before. It may lack partitions that nobody has deleted. */
  noteGoneBack(): void {
    this.#hasGoneBack = true
  }

  /** Returns whether {@link noteGoneBack} was called since the last call of this. */
  takeGoneBack(): boolean {
    const hasGoneBack = this.#hasGoneBack
    this.#hasGoneBack = false
    return hasGoneBack
  }

  /** Returns how far the changes since the last call of this reach. */
  takeGroups(): ChangedGroups {
    const groups = this.#groups ?? null
    this.#groups = undefined
    return groups
  }

  /** Returns the changes since the last call. Null: everything may have changed. */
  take(): Changed | null {
    const changed = this.#isAll ? null : { rows: this.#rows, topicIds: this.#topicIds }
    this.#rows = []
    this.#topicIds = new Set()
    this.#isAll = false
    return changed
  }
}
