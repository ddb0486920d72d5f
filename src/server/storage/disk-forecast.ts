import { NAMED_IN_HEALTH } from '../../shared/protocol/rest/storage-health.ts'

/** The rate is that of the last hour. Retention deletes in steps, so a shorter time would mostly see the growth between two. */
const SPAN_MS = 3_600_000
const SPAN_MS_MIN = 60_000
const SAMPLE_MS = 300_000

type Sample = { readonly at: number; readonly bytes: ReadonlyMap<string, number> }

export type Growth = { readonly topic: string; readonly bytesPerSecond: number }

/** `topics`: those that grow, the fastest first. */
export type Forecast = { readonly fullInMs: number; readonly topics: readonly Growth[] }

/** Tells when a disk will be full if its records go on growing as they do. */
export class DiskForecast {
  #samples: Sample[] = []

  /** `bytes`: of each topic on this disk. `space`: the bytes that clients may still write. Null: the records do not grow, or it is too early to say. */
  update(at: number, bytes: ReadonlyMap<string, number>, space: number): Forecast | null {
    if (at - (this.#samples.at(-1)?.at ?? Number.NEGATIVE_INFINITY) >= SAMPLE_MS)
      this.#samples.push({ at, bytes })
    while (this.#samples.length > 1 && at - this.#samples[1]!.at >= SPAN_MS) this.#samples.shift()
    const before = this.#samples[0]!
    if (at - before.at < SPAN_MS_MIN) return null

    const seconds = (at - before.at) / 1_000
    const total = (sumOf(bytes) - sumOf(before.bytes)) / seconds
    if (total <= 0) return null
    const topics = Array.from(bytes, ([topic, now]) => ({
      topic,
      bytesPerSecond: (now - (before.bytes.get(topic) ?? 0)) / seconds,
    }))
      .filter(({ bytesPerSecond }) => bytesPerSecond > 0)
      .sort((a, b) => b.bytesPerSecond - a.bytesPerSecond)
    return {
      fullInMs: Math.round((1_000 * Math.max(0, space)) / total),
      topics: topics.slice(0, NAMED_IN_HEALTH),
    }
  }
}

function sumOf(bytes: ReadonlyMap<string, number>): number {
  return bytes.values().reduce((sum, one) => sum + one, 0)
}
