import { BucketError, type ObjectStore } from '../../../src/shared/io/bucket.ts'
import { type Clock, sleep } from '../../../src/shared/io/clock.ts'
import { MemoryBucket } from '../../../src/shared/io/memory-bucket.ts'
import type { Chance } from '../../harness/chance.ts'
import type { Timeline } from '../world/timeline.ts'
import type { TIER_COUNTERS } from './counters.ts'

export const LATE_MS_MAX = 4_000

/** A bucket whose requests fail, hang, lose their responses, and take effect late: also after their process is gone. */
export class VirtualBucket {
  readonly memory = new MemoryBucket()
  /** Every object as it was written, also when it is deleted or damaged. */
  readonly written = new Map<string, Buffer>()
  /** Objects that are gone, although nobody has deleted them. */
  readonly lost = new Set<string>()
  /** The share of requests that go wrong. */
  faultShare = 0
  readonly #timeline: Timeline
  readonly #chance: Chance
  readonly #count: (counter: keyof typeof TIER_COUNTERS) => void

  constructor(timeline: Timeline, chance: Chance, count: (counter: keyof typeof TIER_COUNTERS) => void) {
    this.#timeline = timeline
    this.#chance = chance
    this.#count = count
  }

  /** Returns a bucket on another timeline, which keeps its objects in this map. */
  another(timeline: Timeline, objects: Map<string, Buffer>): VirtualBucket {
    const bucket = new VirtualBucket(timeline, this.#chance.fork(), this.#count)
    Object.assign(bucket.memory, { objects })
    return bucket
  }

  /** Returns the client of the process with this clock. */
  clientOf(clock: Clock): ObjectStore {
    const { memory } = this
    return {
      locate: key => memory.locate(key),
      close() {},
      readPart: (key, position, bytes) => this.#request(clock, () => memory.readPart(key, position, bytes)),
      list: (folder, range) => this.#request(clock, () => memory.list(folder, range)),
      remove: key =>
        this.#request(clock, async () => {
          this.lost.delete(key)
          if (memory.objects.delete(key)) this.#count('objectsDeleted')
        }),
      write: async (key, body) => {
        const content = Buffer.concat(await Array.fromAsync(body.chunks()))
        const chunks = async function* () {
          yield content
        }
        const staged = new MemoryBucket()
        await staged.write(key, { ...body, chunks })
        this.written.set(key, content)
        await this.#request(clock, async () => void memory.objects.set(key, content), true)
      },
    }
  }

  /** Flips a bit in some object, or loses it. Often that is the newest, whose records a replica is likely to have. */
  damage({ mayDelete }: { readonly mayDelete: boolean }): void {
    const { objects } = this.memory
    if (objects.size === 0) return
    const key = this.#chance.pick([...objects.keys()].slice(this.#chance.pick([0, -1])))
    this.#count('objectsDamaged')
    if (mayDelete && this.#chance.happens(0.5)) {
      this.lost.add(key)
      return void objects.delete(key)
    }
    const content = Buffer.from(objects.get(key)!)
    content[this.#chance.between(0, content.length - 1)]! ^= 1
    objects.set(key, content)
  }

  /** Ends all faults. Damaged objects are put back, as from a bucket with versions, but for those of which `staysLost` is true. */
  mend(staysLost: (key: string) => boolean): void {
    const { memory } = this
    this.faultShare = 0
    memory.isDown = false
    for (const key of this.damagedKeys())
      if (staysLost(key)) this.#count('objectsReplaced')
      else this.putBack(key)
  }

  /** Returns the keys of the objects that are damaged or lost. */
  damagedKeys(): string[] {
    const { objects } = this.memory
    return [...objects.keys(), ...this.lost].filter(key => !objects.get(key)?.equals(this.written.get(key)!))
  }

  putBack(key: string): void {
    this.memory.objects.set(key, this.written.get(key)!)
    this.lost.delete(key)
  }

  async #request<T>(clock: Clock, effect: () => Promise<T>, isUpload = false): Promise<T> {
    const chance = this.#chance
    await sleep(clock, chance.exponential(10))
    if (this.memory.isDown) throw new BucketError('the bucket is down', 'passing')
    if (!chance.happens(this.faultShare)) return effect()

    this.#count('requestsFailed')
    const fate = chance.pick(['refused', 'done', 'late'])
    if (fate === 'done') await effect()
    if (fate === 'late') {
      if (isUpload) this.#count('uploadsLate')
      this.#timeline.after(chance.between(0, LATE_MS_MAX), () => void effect().catch(() => {}))
    }
    if (chance.happens(0.3)) await new Promise(() => {})
    throw new BucketError('the request has failed', 'passing')
  }
}
