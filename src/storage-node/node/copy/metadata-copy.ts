import { messageOf } from 'dmq-wire/base/errors'
import { decodeCommand } from '../../../shared/metadata/command.ts'
import { Image } from '../../../shared/metadata/image.ts'
import { apply } from '../../../shared/metadata/metadata.ts'
import { type ImageView, readImage } from '../../../shared/protocol/rest/metadata-json.ts'
import type { StorageUpdate } from '../../../shared/protocol/rest/storage-update.ts'
import { ChangedPartitions } from './changed-partitions.ts'

/** The controller, as far as this node was told. */
export type KnownController = { readonly id: number; readonly url: string; readonly term: number }

/** Changes of the metadata from one version to another, with the cluster that they belong to. */
export type Delta = Pick<
  StorageUpdate,
  'clusterId' | 'recoveryEpoch' | 'fromVersion' | 'version' | 'stateHash' | 'commands' | 'repair'
>
type ReplayedCommand = NonNullable<StorageUpdate['commands']>[number]

/** Cluster and version of an image, and the state hash that it must have. */
export type ImageHead = {
  readonly clusterId: string
  readonly recoveryEpoch: number
  readonly version: number
  readonly stateHash: string
}

/**
 * `stale`: ignored, since it is older, or of another cluster. `gap`: it does not follow what is here; only a pull helps.
 * `diverged`: the hashes differ, or what the controller accepted is rejected here; only a whole image helps.
 */
export type Outcome = 'applied' | 'stale' | 'gap' | 'diverged'

/**
 * A storage node's copy of the metadata. It replays accepted commands with the same code as the metadata nodes, and
 * proves by the state hash that it came to the same image.
 *
 * Rules: data of an older version never overwrites newer data; a message of an older term changes nothing at all; a
 * newer term always changes who the controller is. Versions compare within one cluster and recovery epoch only.
 */
export class MetadataCopy {
  image = new Image()
  readonly changedPartitions = new ChangedPartitions()
  #clusterId: string | null = null
  #recoveryEpoch = 0
  #controller: KnownController | null = null

  get controller(): KnownController | null {
    return this.#controller
  }

  get clusterId(): string | null {
    return this.#clusterId
  }

  get recoveryEpoch(): number {
    return this.#recoveryEpoch
  }

  /** False: the message is of an older term, and nothing in it counts. */
  heardController(heard: KnownController): boolean {
    if (this.#controller !== null && heard.term < this.#controller.term) return false
    this.#controller = heard
    return true
  }

  forgetController(): void {
    this.#controller = this.#controller === null ? null : { ...this.#controller, url: '' }
  }

  /** Returns whether this is the same cluster as before. A node that has seen none yet belongs to the first it hears of. */
  isOurs(clusterId: string): boolean {
    return this.#clusterId === null || this.#clusterId === clusterId
  }

  applyDelta(delta: Delta): Outcome {
    if (!this.isOurs(delta.clusterId) || delta.recoveryEpoch < this.#recoveryEpoch) return 'stale'
    if (this.#clusterId === null || delta.recoveryEpoch > this.#recoveryEpoch) return 'gap'
    if (delta.repair !== undefined) return this.isAt(delta.repair) ? 'diverged' : 'applied'
    if (delta.version <= this.image.version) return this.#compare(delta)
    if (delta.fromVersion > this.image.version || delta.commands === undefined) return 'gap'
    for (const command of delta.commands)
      if (command.version > this.image.version && !this.#replay(command)) return 'diverged'
    return this.image.version === delta.version ? this.#compare(delta) : 'gap'
  }

  /** False: the command has no effect here, though the controller accepted it. */
  #replay({ version, commandType, commandData }: ReplayedCommand): boolean {
    const command = decodeCommand(commandType, commandData)
    if (command === null)
      throw new Error(
        `the metadata holds a ${commandType}, which this release does not know: upgrade this storage node`,
      )
    apply(this.image, command, version, changes => this.changedPartitions.note(changes, command))
    return this.image.version === version
  }

  isAt({ version, stateHash }: Pick<ImageHead, 'version' | 'stateHash'>): boolean {
    return version === this.image.version && stateHash === this.image.stateHash
  }

  #compare({ version, stateHash }: Delta): Outcome {
    if (version < this.image.version) return 'stale'
    return stateHash === undefined || stateHash === this.image.stateHash ? 'applied' : 'diverged'
  }

  /** Takes a whole image, unless this node's metadata is newer. Throws when the image does not have the hash it claims. */
  applySnapshot(clusterId: string, recoveryEpoch: number, view: ImageView): Outcome {
    const { version, stateHash } = view
    const head = { clusterId, recoveryEpoch, version, stateHash }
    if (this.#isOlder(head)) return 'stale'
    const image = new Image()
    try {
      readImage(image, view)
    } catch (error) {
      throw new Error(`the metadata snapshot of version ${version} is not readable: ${messageOf(error)}`)
    }
    return this.install(head, image)
  }

  /**
   * Does the same with an image that was read already. `force`: this node's metadata is wrong, and gives way to any image
   * of the same cluster, except one of an older recovery epoch.
   */
  install(head: ImageHead, image: Image, force = false): Outcome {
    const { version, stateHash } = head
    if (image.stateHash !== stateHash || image.version !== version) {
      throw new Error(
        `the metadata snapshot of version ${version} has hash ${image.stateHash}, it claims ${stateHash}`,
      )
    }
    if (force ? this.#isElsewhere(head) : this.#isOlder(head)) return 'stale'

    if (force) this.changedPartitions.noteGoneBack()
    this.image = image
    this.changedPartitions.noteAll()
    this.#clusterId = head.clusterId
    this.#recoveryEpoch = head.recoveryEpoch
    return 'applied'
  }

  #isElsewhere({ clusterId, recoveryEpoch }: ImageHead): boolean {
    return !this.isOurs(clusterId) || recoveryEpoch < this.#recoveryEpoch
  }

  #isOlder(head: ImageHead): boolean {
    if (this.#isElsewhere(head)) return true
    return head.recoveryEpoch === this.#recoveryEpoch && head.version < this.image.version
  }

  /** Head of the present image, with which it can be installed elsewhere; null before the first metadata came. */
  get head(): ImageHead | null {
    if (this.#clusterId === null) return null
    const { version, stateHash } = this.image
    return { clusterId: this.#clusterId, recoveryEpoch: this.#recoveryEpoch, version, stateHash }
  }
}
