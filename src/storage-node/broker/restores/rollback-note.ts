import { join } from 'node:path'
import { isOfSystem } from 'dmq-wire/base/errors'
import type { Disk } from '../../../shared/io/disk.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { originalReplicas } from '../../../shared/metadata/reassignment.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'

const NAME = 'rollback.json'

type Saved = {
  readonly recoveredAt: number
  readonly isBlank: boolean
  /** For the partitions on which the disk's own metadata and the recovered one disagree: whether this node had a whole replica. */
  readonly wasReplica: Readonly<Record<string, boolean>>
}

export type RollbackNoteParts = {
  readonly disk: Disk
  /** The folder of the records. */
  readonly folder: string
  readonly brokerId: number
  /** The metadata that was on the disk at the start; one of version 0 if there was none. */
  readonly image: Image
  readonly hasLogs: boolean
}

/**
 * What this disk knew when recovered or cloned metadata took the place of its own copy. An empty log may mean that the partition is empty,
 * that it came here after the disk's snapshot, or that the volume is not mounted. Only the first may lead.
 */
export class RollbackNote {
  readonly #parts: Omit<RollbackNoteParts, 'image'>
  #image: Image
  #recoveredAt: number
  #isBlank: boolean
  #saved: Saved | null
  #isDurable = true

  constructor({ image, ...parts }: RollbackNoteParts) {
    this.#parts = parts
    this.#image = image
    this.#recoveredAt = image.cluster.recoveredAt ?? 0
    this.#isBlank = image.version === 0 && !parts.hasLogs
    this.#saved = this.#load()
  }

  /** True if the disk had neither metadata nor logs when it first met the metadata of the last recovery. */
  get isBlank(): boolean {
    return this.#current?.isBlank ?? false
  }

  /** Undefined: the disk's own metadata said the same as the recovered one, or nothing. */
  wasReplica(partition: Partition): boolean | undefined {
    return this.#current?.wasReplica[keyOf(partition)]
  }

  get #current(): Saved | null {
    return this.#saved?.recoveredAt === this.#recoveredAt ? this.#saved : null
  }

  /** Must be called with each change of the metadata, so that the note is on the disk before the new copy is. */
  metadataChanged(image: Image): void {
    const { recoveredAt = 0 } = image.cluster
    if (recoveredAt !== this.#recoveredAt && recoveredAt !== this.#saved?.recoveredAt) {
      const wasReplica = differences(this.#image, image, this.#parts.brokerId)
      this.#saved = { recoveredAt, isBlank: this.#isBlank, wasReplica }
      this.#isDurable = false
    }
    this.#image = image
    this.#recoveredAt = recoveredAt
    this.#isBlank &&= image.version === 0
    if (!this.#isDurable) this.#save()
  }

  #save(): void {
    try {
      this.#parts.disk.replaceFile(this.#path, Buffer.from(JSON.stringify(this.#saved)))
      this.#isDurable = true
    } catch (error) {
      if (!isOfSystem(error)) throw error
    }
  }

  #load(): Saved | null {
    try {
      const { recoveredAt, isBlank, wasReplica } = JSON.parse(
        this.#parts.disk.readFile(this.#path).toString(),
      )
      return { recoveredAt, isBlank: isBlank === true, wasReplica: { ...wasReplica } }
    } catch {
      return null
    }
  }

  get #path(): string {
    return join(this.#parts.folder, NAME)
  }
}

function differences(own: Image, recovered: Image, brokerId: number): Saved['wasReplica'] {
  const wasReplica: Record<string, boolean> = {}
  for (const image of [own, recovered])
    for (const row of image.rowsWithReplicaOn(brokerId)) {
      const place = image.partition(row)
      const then = partitionIn(own, place)
      const now = partitionIn(recovered, place)
      if (then === undefined || now === undefined) continue
      // A replica that a move was still adding may have only a part of the log.
      const was = originalReplicas(then).includes(brokerId)
      if (was !== originalReplicas(now).includes(brokerId)) wasReplica[keyOf(place)] = was
    }
  return wasReplica
}

function partitionIn(image: Image, { topicId, id }: Partition): Partition | undefined {
  const row = image.topicById(topicId)?.rows[id]
  return row === undefined ? undefined : image.partition(row)
}

function keyOf({ topicId, id }: Partition): string {
  return `${topicId}-${id}`
}
