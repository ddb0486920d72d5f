import { join } from 'node:path'
import { isOfSystem, messageOf } from 'dmq-wire/base/errors'
import { encodePieces } from '../../../shared/base/piece-stream.ts'
import type { Disk } from '../../../shared/io/disk.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { writeImage } from '../../../shared/metadata/snapshot.ts'
import { readImageStream } from './image-stream.ts'
import type { ImageHead } from './metadata-copy.ts'

const NAME = 'metadata-copy'
const CHUNK_BYTES = 1024 * 1024

/**
 * The copy of the metadata on the disk of a storage node: one file, in the form in which metadata nodes send it. Replaced
 * as a whole: written aside, synced, renamed. So a start finds the old file or the new one, and nothing in between.
 *
 * The copy may be all that is left of the metadata (`dmq recover --copy`). So a start never deletes it. A damaged file gets another name,
 * and a file that the system does not let this node read stays as it is.
 */
export class CopyFile {
  readonly path: string
  readonly #folder: string
  readonly #disk: Disk
  readonly #pause: () => Promise<void>

  /** `pause` is awaited between two pieces, so that everything else goes on. */
  constructor(disk: Disk, folder: string, pause: () => Promise<void>) {
    this.#disk = disk
    this.#folder = folder
    this.#pause = pause
    this.path = join(folder, NAME)
  }

  /** Returns null when there is no copy. Throws the reason if it cannot be read. */
  async load(): Promise<{ head: ImageHead; image: Image } | null> {
    if (this.#disk.exists(this.#aside)) this.#disk.remove(this.#aside)
    if (!this.#disk.exists(this.path)) return null
    try {
      return await readCopy(this.#disk, this.path, this.#pause)
    } catch (error) {
      if (isOfSystem(error)) throw error
      const kept = `${this.path}.damaged`
      this.#disk.rename(this.path, kept)
      throw new Error(`${this.path}: ${messageOf(error)}. It is now ${kept}`)
    }
  }

  /** Writes the image as it is when this is called. Durable when the promise resolves; throws what the disk throws. */
  async save(head: ImageHead, image: Image): Promise<void> {
    const file = this.#disk.open(this.#aside, 'create')
    try {
      let position = 0
      for (const bytes of joined(encodePieces(head, writeImage(image)))) {
        await file.write(bytes, position)
        position += bytes.length
        await this.#pause()
      }
      await file.sync()
    } finally {
      file.close()
    }

    this.#disk.rename(this.#aside, this.path)
    this.#disk.syncFolder(this.#folder)
  }

  get #aside(): string {
    return `${this.path}.tmp`
  }
}

/** Reads a copy from any path. Throws if it is damaged. */
export function readCopy(
  disk: Disk,
  path: string,
  pause: () => Promise<void>,
): Promise<{ head: ImageHead; image: Image }> {
  return readImageStream(chunksOf(disk, path), pause)
}

function* chunksOf(disk: Disk, path: string): Generator<Buffer> {
  const file = disk.open(path, 'existing')
  try {
    for (let position = 0; position < file.size;) {
      const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
      const bytes = file.read(chunk, position)
      position += bytes
      yield chunk.subarray(0, bytes)
    }
  } finally {
    file.close()
  }
}

/** Joins small pieces into one write. */
function* joined(parts: Iterable<Buffer>): Generator<Buffer> {
  let waiting: Buffer[] = []
  let bytes = 0
  for (const part of parts) {
    waiting.push(part)
    bytes += part.length
    if (bytes < CHUNK_BYTES / 4) continue
    yield Buffer.concat(waiting)
    waiting = []
    bytes = 0
  }
  if (bytes > 0) yield Buffer.concat(waiting)
}
