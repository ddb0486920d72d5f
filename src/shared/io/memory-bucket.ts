import {
  BucketError,
  inListRange,
  type Listed,
  type ListRange,
  type ObjectStore,
  type Upload,
} from './bucket.ts'
import { md5 } from './fingerprint.ts'

/** A bucket in memory, for tests. */
export class MemoryBucket implements ObjectStore {
  readonly objects = new Map<string, Buffer>()
  /** True: every request fails, as in an outage. */
  isDown = false

  locate(key: string): string {
    return `memory://bucket/${key}`.replace(/\/$/, '')
  }

  async readPart(key: string, position: number, bytes: number): Promise<Buffer | null> {
    this.#serve('read', key)
    const content = this.objects.get(key)
    return content === undefined ? null : Buffer.from(content.subarray(position, position + bytes))
  }

  async write(key: string, body: Upload): Promise<void> {
    this.#serve('write', key)
    const content = Buffer.concat(await Array.fromAsync(body.chunks()))
    if (md5([content]).toString('base64') !== body.md5)
      throw new BucketError(`cannot write ${this.locate(key)}: the body does not have its MD5`, 'passing')
    this.objects.set(key, content)
  }

  async list(folder: string, range?: ListRange): Promise<Listed[]> {
    this.#serve('list', folder)
    const prefix = folder === '' ? '' : `${folder}/`
    const found = new Map<string, number>()
    for (const [key, { length }] of this.objects) {
      const [name, ...below] = key.startsWith(prefix) ? key.slice(prefix.length).split('/') : []
      if (name !== undefined) found.set(name, below.length === 0 ? length : 0)
    }
    return inListRange(
      Array.from(found, ([name, bytes]) => ({ name, bytes })),
      range,
    )
  }

  async remove(key: string): Promise<void> {
    this.#serve('delete', key)
    this.objects.delete(key)
  }

  close(): void {}

  #serve(verb: string, key: string): void {
    if (this.isDown)
      throw new BucketError(`cannot ${verb} ${this.locate(key)}: the bucket is down`, 'passing')
  }
}
