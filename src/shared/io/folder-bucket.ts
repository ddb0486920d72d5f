import { readdir, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { messageOf } from 'dmq-wire/base/errors'
import type { AsyncDisk } from './async-disk.ts'
import {
  BucketError,
  inListRange,
  type Listed,
  type ListRange,
  type ObjectStore,
  type Upload,
} from './bucket.ts'
import { isAbsent } from './descriptors.ts'
import { contentMd5 } from './fingerprint.ts'

/** A folder in the place of a bucket, to try tiered storage. All storage nodes must see the same one. */
export class FolderBucket implements ObjectStore {
  readonly #disk: AsyncDisk
  readonly #folder: string

  constructor(disk: AsyncDisk, folder: string) {
    this.#disk = disk
    this.#folder = resolve(folder)
  }

  locate(key: string): string {
    return join(this.#folder, key)
  }

  readPart(key: string, position: number, bytes: number): Promise<Buffer | null> {
    return this.#trying('read', key, async () => {
      const file = await this.#disk.open(this.locate(key), 'reading').catch(nullIfAbsent)
      if (file === null) return null
      const target = Buffer.allocUnsafeSlow(bytes)
      return target.subarray(0, await file.read(target, position).finally(() => file.close()))
    })
  }

  write(key: string, body: Upload): Promise<void> {
    const disk = this.#disk
    const path = this.locate(key)
    const aside = join(dirname(path), `.${basename(path)}`)
    return this.#trying('write', key, async () => {
      await disk.makeFolder(dirname(path))
      try {
        await this.#fill(aside, body)
        await disk.rename(aside, path)
      } finally {
        await disk.remove(aside)
      }
      await disk.syncFolder(dirname(path))
    })
  }

  async #fill(path: string, body: Upload): Promise<void> {
    const file = await this.#disk.open(path, 'create')
    const sum = contentMd5()
    try {
      let position = 0
      for await (const chunk of body.chunks()) {
        await file.write(chunk, position)
        sum.add(chunk)
        position += chunk.length
      }
      if (sum.finish() !== body.md5) throw new Error('the body does not have its MD5')
      await file.sync()
    } finally {
      await file.close()
    }
  }

  list(folder: string, range?: ListRange): Promise<Listed[]> {
    const path = this.locate(folder)
    return this.#trying('list', folder, async () => {
      const names = ((await readdir(path).catch(nullIfAbsent)) ?? []).filter(name => !name.startsWith('.'))
      const wanted = inListRange(
        names.map(name => ({ name, bytes: 0 })),
        range,
      )
      const sized = wanted.map(async ({ name }) => ({
        name,
        bytes: (await stat(join(path, name)).catch(nullIfAbsent))?.size ?? 0,
      }))
      return Promise.all(sized)
    })
  }

  remove(key: string): Promise<void> {
    return this.#trying('delete', key, () => this.#disk.remove(this.locate(key)))
  }

  close(): void {}

  #trying<T>(verb: string, key: string, work: () => Promise<T>): Promise<T> {
    return work().catch(error => {
      throw new BucketError(`cannot ${verb} ${this.locate(key)}: ${messageOf(error)}`, 'passing')
    })
  }
}

function nullIfAbsent(error: unknown): null {
  if (!isAbsent(error)) throw error
  return null
}
