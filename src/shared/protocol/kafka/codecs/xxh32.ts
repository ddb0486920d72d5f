const P1 = 0x9e3779b1
const P2 = 0x85ebca77
const P3 = 0xc2b2ae3d
const P4 = 0x27d4eb2f
const P5 = 0x165667b1
const STRIPE_BYTES = 16

const rotated = (value: number, bits: number): number => (value << bits) | (value >>> (32 - bits))
const mixed = (lane: number, input: number): number =>
  Math.imul(rotated((lane + Math.imul(input, P2)) | 0, 13), P1)

/** XXH32 with seed 0, the checksum of LZ4's frames, over bytes that come in parts. */
export class Xxh32 {
  readonly #lanes = Int32Array.of(P1 + P2, P2, 0, -P1)
  #rest: Buffer = Buffer.alloc(0)
  #bytes = 0

  update(more: Buffer): this {
    const bytes = this.#rest.length === 0 ? more : Buffer.concat([this.#rest, more])
    const lanes = this.#lanes
    const end = bytes.length - (bytes.length % STRIPE_BYTES)
    const view = new DataView(bytes.buffer, bytes.byteOffset, end)
    for (let at = 0; at < end; at += 4)
      lanes[(at >> 2) & 3] = mixed(lanes[(at >> 2) & 3]!, view.getInt32(at, true))
    this.#rest = Buffer.from(bytes.subarray(end))
    this.#bytes += more.length
    return this
  }

  digest(): number {
    const lanes = this.#lanes
    const rest = this.#rest
    const joined =
      rotated(lanes[0]!, 1) + rotated(lanes[1]!, 7) + rotated(lanes[2]!, 12) + rotated(lanes[3]!, 18)
    let hash = ((this.#bytes < STRIPE_BYTES ? P5 : joined) + this.#bytes) | 0
    let at = 0
    for (; at + 4 <= rest.length; at += 4)
      hash = Math.imul(rotated((hash + Math.imul(rest.readInt32LE(at), P3)) | 0, 17), P4)
    for (; at < rest.length; at++) hash = Math.imul(rotated((hash + Math.imul(rest[at]!, P5)) | 0, 11), P1)
    hash = Math.imul(hash ^ (hash >>> 15), P2)
    hash = Math.imul(hash ^ (hash >>> 13), P3)
    return (hash ^ (hash >>> 16)) >>> 0
  }
}

export function xxh32(bytes: Buffer): number {
  return new Xxh32().update(bytes).digest()
}
