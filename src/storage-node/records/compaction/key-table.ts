import { digestOf } from '../../../shared/io/fingerprint.ts'

/** A slot has 128 bits of a key's hash, and its offset. */
const WORDS = 5
const SLOT_BYTES = WORDS * Int32Array.BYTES_PER_ELEMENT
/** Share of the slots that may be used. Above it, searches become long. */
const LOAD_MAX = 0.9
/** Offsets are kept in 32 bits, from the first one on. 0 is an empty slot. */
const OFFSETS_MAX = 2 ** 32 - 2

/**
 * The newest offset of each key, in fixed memory. Keys are told apart by 128 bits of their SHA-256. Kafka takes as many
 * of MD5: among a billion keys, two are confused with a chance of 1 in 10^21.
 */
export class KeyTable {
  readonly #words: Int32Array
  readonly #slots: number
  readonly #base: number
  readonly #hash = new Int32Array(WORDS - 1)
  #count = 0

  /** It has space for so many keys, if `bytesMax` allows. `base`: the first offset. */
  constructor(keys: number, bytesMax: number, base: number) {
    this.#slots = Math.max(2, Math.min(2 * keys, Math.floor(bytesMax / SLOT_BYTES)))
    this.#words = new Int32Array(this.#slots * WORDS)
    this.#base = base
  }

  get isEmpty(): boolean {
    return this.#count === 0
  }

  /** True if so many further keys fit, with offsets up to this one. */
  hasSpace(keys: number, offset: number): boolean {
    return this.#count + keys <= LOAD_MAX * this.#slots && offset - this.#base <= OFFSETS_MAX
  }

  set(key: Uint8Array, offset: number): void {
    const at = this.#find(key)
    if (this.#words[at + WORDS - 1] === 0) this.#count += 1
    this.#words.set(this.#hash, at)
    this.#words[at + WORDS - 1] = offset - this.#base + 1
  }

  /** -1: the key is not known. */
  get(key: Uint8Array): number {
    if (this.#count === 0) return -1
    const stored = this.#words[this.#find(key) + WORDS - 1]! >>> 0
    return stored === 0 ? -1 : this.#base + stored - 1
  }

  /** Frees its memory at once. The collector of a thread that does little would take its time. */
  free(): void {
    ;(this.#words.buffer as ArrayBuffer).transfer(0)
  }

  /** Returns where the slot of the key begins, or the empty one that it would get. */
  #find(key: Uint8Array): number {
    const digest = digestOf(key)
    const words = this.#words
    const hash = this.#hash
    for (let i = 0; i < hash.length; i++) hash[i] = wordAt(digest, 4 * i)
    for (let slot = (wordAt(digest, 16) >>> 0) % this.#slots; ; slot = (slot + 1) % this.#slots) {
      const at = slot * WORDS
      if (words[at + 4] === 0) return at
      if (
        words[at] === hash[0] &&
        words[at + 1] === hash[1] &&
        words[at + 2] === hash[2] &&
        words[at + 3] === hash[3]
      )
        return at
    }
  }
}

function wordAt(text: string, at: number): number {
  return (
    text.charCodeAt(at) |
    (text.charCodeAt(at + 1) << 8) |
    (text.charCodeAt(at + 2) << 16) |
    (text.charCodeAt(at + 3) << 24)
  )
}
