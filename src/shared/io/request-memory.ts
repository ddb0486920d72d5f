/** A request that is being read may have so many times the memory that its bytes so far need. */
const STEP_FACTOR = 4
/** Share of the budget for the requests that may be read to their ends when the rest is used up. Half requests would otherwise wait for each other. */
const FINISHING_SHARE = 1 / 4
/** Share of the budget that answers may use, however much requests have taken. Otherwise requests could wait for their own memory. */
const ANSWERS_SHARE = 1 / 4
/** A request of this share never waits: heartbeats are read also while long requests wait. */
const SHORT_SHARE = 1 / 10_000
/** Memory for the requests of all clients that have still to log in, and for those of one address. */
const UNAUTHENTICATED_BYTES_MAX = 8 * 1024 * 1024
const ADDRESS_BYTES_MAX = 1024 * 1024
/** Every step of a login with a password is shorter than this, and never waits. */
const UNAUTHENTICATED_SHORT_BYTES = 2 * 1024

/** The memory of one request. It has none at first. */
export type Claim = {
  /** So many bytes of the request may be read. */
  readonly bytes: number
  /** Takes memory for at least so many bytes. Returns false if there is none now: `granted` is called when it is taken. */
  grow(bytes: number, granted: () => void): boolean
  /** Further calls do nothing. */
  giveBack(): void
}

/** How a budget gives memory to its claims, and gets it back. */
type Terms = {
  /** Takes memory for at least `needed` bytes, of which the claim has some. Returns what it has then; null: it must wait. */
  take(claim: BudgetClaim, needed: number): number | null
  release(claim: BudgetClaim): void
}

/** The claims of one budget. Those that wait for memory stand in line, oldest first. */
class Claims {
  readonly terms: Terms
  /** Each function tries again, and returns whether its claim has the memory. */
  readonly waiting = new Map<Claim, () => boolean>()

  constructor(terms: Terms) {
    this.terms = terms
  }

  /** Lets the waiting claims try again. With `mayOvertake` a claim tries although an older one has got nothing. */
  retry({ mayOvertake }: { readonly mayOvertake: boolean }): void {
    if (this.waiting.size === 0) return
    for (const [claim, tryAgain] of this.waiting) {
      if (tryAgain()) this.waiting.delete(claim)
      else if (!mayOvertake) return
    }
  }
}

/** A class, since closures would take six times the memory for each request that waits for its answer. */
class BudgetClaim implements Claim {
  readonly length: number
  readonly address: string
  bytes = 0
  /** True: the request may be read to its end, whatever is left of the budget. */
  isFinishing = false
  readonly #claims: Claims
  #isGivenBack = false

  constructor(claims: Claims, length: number, address = '') {
    this.#claims = claims
    this.length = length
    this.address = address
  }

  grow(needed: number, granted: () => void): boolean {
    if (this.#tryToGrow(needed)) return true
    this.#claims.waiting.set(this, () => {
      if (!this.#tryToGrow(needed)) return false
      granted()
      return true
    })
    return false
  }

  #tryToGrow(needed: number): boolean {
    const bytes = this.#claims.terms.take(this, needed)
    if (bytes !== null) this.bytes = bytes
    return bytes !== null
  }

  giveBack(): void {
    if (this.#isGivenBack) return
    this.#isGivenBack = true
    this.#claims.waiting.delete(this)
    this.#claims.terms.release(this)
  }
}

/** The budget for the requests and long answers of a server. A request takes memory as its bytes arrive, not when it is announced. */
export class RequestMemory {
  readonly bytesMax: number
  #bytes = 0
  /** The part that requests take which have no answer yet. */
  #requestBytes = 0
  /** The lengths of the requests that may be read to their ends, whatever is left of the budget. */
  #finishingBytes = 0
  readonly #claims = new Claims({
    take: (claim, needed) => this.#takeFor(claim, needed),
    release: claim => this.#release(claim),
  })
  readonly #reserving: { readonly bytes: number; readonly granted: () => void }[] = []

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  /** True if somebody waits for memory, or would have to. */
  get isCrowded(): boolean {
    return this.#claims.waiting.size > 0 || this.#bytes >= this.bytesMax
  }

  claim(length: number): Claim {
    return new BudgetClaim(this.#claims, length)
  }

  #takeFor(claim: BudgetClaim, needed: number): number | null {
    const { length } = claim
    const hasSpace = this.#bytes < (1 - FINISHING_SHARE) * this.bytesMax
    if (!hasSpace && !claim.isFinishing && length > SHORT_SHARE * this.bytesMax) {
      if (this.#finishingBytes >= FINISHING_SHARE * this.bytesMax) return null
      claim.isFinishing = true
      this.#finishingBytes += length
    }
    const bytes = Math.min(length, STEP_FACTOR * needed)
    this.#requestBytes += bytes - claim.bytes
    this.#bytes += bytes - claim.bytes
    return bytes
  }

  #release({ length, bytes, isFinishing }: BudgetClaim): void {
    if (isFinishing) this.#finishingBytes -= length
    this.#requestBytes -= bytes
    this.take(-bytes)
  }

  /** Takes memory for data that is read for an answer. Resolves when there is some, with a function that gives it back, or all but `kept`. */
  async reserve(bytes: number): Promise<(kept?: number) => void> {
    if (this.#reserving.length === 0 && this.#hasSpaceForAnswers(bytes)) this.take(bytes)
    else await new Promise<void>(granted => this.#reserving.push({ bytes, granted }))
    let held = bytes
    return (kept = 0) => {
      const more = kept - held
      held = kept
      this.take(more)
    }
  }

  /** Takes memory for an answer that exists already; a negative number gives it back. */
  take(bytes: number): void {
    this.#bytes += bytes
    // Only those that get memory are woken. Waking all of a crowd for each answer would hold up the event loop for seconds.
    while (this.#reserving.length > 0 && this.#hasSpaceForAnswers(this.#reserving[0]!.bytes)) {
      const next = this.#reserving.shift()!
      this.#bytes += next.bytes
      next.granted()
    }
    this.#claims.retry({ mayOvertake: false })
  }

  #hasSpaceForAnswers(bytes: number): boolean {
    return (
      this.#bytes + bytes <= this.bytesMax || this.#bytes - this.#requestBytes < ANSWERS_SHARE * this.bytesMax
    )
  }
}

/** The budget for the requests of clients that have still to log in. Whatever they do with it, those who have logged in do not wait. */
export class UnauthenticatedMemory {
  #bytes = 0
  readonly #bytesByAddress = new Map<string, number>()
  readonly #claims = new Claims({
    take: claim => this.#takeFor(claim),
    release: claim => this.#release(claim),
  })

  get bytes(): number {
    return this.#bytes
  }

  claim(length: number, address: string): Claim {
    return new BudgetClaim(this.#claims, length, address)
  }

  /** The request is small, so it takes all of its memory with its first byte. */
  #takeFor({ length, address }: BudgetClaim): number | null {
    const ofAddress = this.#bytesByAddress.get(address) ?? 0
    const isFull = this.#bytes >= UNAUTHENTICATED_BYTES_MAX || ofAddress >= ADDRESS_BYTES_MAX
    if (isFull && length > UNAUTHENTICATED_SHORT_BYTES) return null
    this.#count(length, address)
    return length
  }

  #release({ bytes, address }: BudgetClaim): void {
    this.#count(-bytes, address)
    // An address that has used up its share must not hold up the others.
    if (bytes > 0) this.#claims.retry({ mayOvertake: true })
  }

  #count(bytes: number, address: string): void {
    const ofAddress = (this.#bytesByAddress.get(address) ?? 0) + bytes
    this.#bytes += bytes
    if (ofAddress === 0) this.#bytesByAddress.delete(address)
    else this.#bytesByAddress.set(address, ofAddress)
  }
}
