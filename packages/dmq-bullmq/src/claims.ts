import type { Soon } from 'dmq-wire/base/soon'
import { JOBS_MAX } from 'dmq-wire/rest/job-limits'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import { ownerOf } from './fetcher.ts'
import { workerIn } from './job-json.ts'
import type { Link } from './link.ts'
import { isAboutJob, missingJob, missingLock, notInState, otherLock } from './refusals.ts'

/** With this token, or with none, BullMQ means whichever attempt runs. */
const ANY_TOKEN = '0'

/** What DMQ knows of the lock that BullMQ names by a token. */
export type Claim = {
  readonly token: string
  readonly lock: number
  /** Of its job, which tells that from a later one with its id. */
  readonly addedAt?: number
  readonly receipt: string
  readonly lockMs: number
  readonly stalls: number
  readonly resultBytesMax?: number | null
}

/** The jobs that one worker has begun, by their tokens. */
export class Claims {
  readonly #link: Link
  readonly #held = new Map<string, Claim>()
  /** Those whose locks were extended for longer than one renewal lasts. */
  readonly #extended = new Map<string, NodeJS.Timeout>()

  /** Of the tokens that this worker makes. It knows each of those that still counts. */
  #owner: string | null = null

  constructor(link: Link) {
    this.#link = link
  }

  get size(): number {
    return this.#held.size
  }

  /** A token that a program has chosen is stored with its job: another process may finish that. */
  add(id: string, claim: Claim, starts: number): Soon<unknown> {
    this.#held.set(id, claim)
    this.#owner ??= ownerOf(claim.token)
    if (ownerOf(claim.token) !== null) return
    const fields = { claim: JSON.stringify({ ...claim, starts }) }
    return this.#link.tryChange('work', { update: { id, lock: claim.lock, fields } })
  }

  own(id: string): Claim | undefined {
    return this.#held.get(id)
  }

  delete(id: string, claim: Claim | undefined): void {
    if (claim === undefined || this.#held.get(id) === claim) this.#held.delete(id)
    this.#stopExtending(id)
  }

  /** Throws unless the token is that of the job's running attempt. Undefined: it is, and DMQ's lock is not known here. */
  async find(id: string, token: string | undefined, command: string): Promise<Claim | undefined> {
    const own = this.#held.get(id)
    const isAny = token === undefined || token === ANY_TOKEN
    if (own !== undefined && (isAny || own.token === token)) return own
    const status = await this.#link.status(id)
    if (status === null) throw missingJob(id, command)
    if (status.state !== 'active') throw isAny ? notInState(id, 'active', command) : missingLock(id, command)
    const stored: Claim & { starts: number } = JSON.parse(status.fields.claim ?? '{}')
    if (stored.starts === status.starts && (isAny || stored.token === token)) return stored
    const owner = ownerOf(token ?? '')
    if (isAny || (owner !== this.#owner && owner === workerIn(status.worker).owner)) return undefined
    throw otherLock(id, command)
  }

  /** Resolves with the ids of the jobs whose locks are lost. */
  async extend(ids: readonly string[], tokens: readonly string[], ms: number): Promise<string[]> {
    const claims = await Promise.all(
      ids.map((id, i) =>
        this.find(id, tokens[i], 'extendLock').catch(error =>
          isAboutJob(error) ? undefined : Promise.reject(error),
        ),
      ),
    )
    const receipts = claims.flatMap(claim => claim?.receipt ?? [])
    const lost = new Set<string>()
    while (receipts.length > 0) {
      const request = requestOf(routes.acknowledgeJobs, {
        params: this.#link.params,
        body: { renew: receipts.splice(0, JOBS_MAX) },
      })
      for (const receipt of (await this.#link.ask('work', request)).lost) lost.add(receipt)
    }
    for (const [i, claim] of claims.entries()) {
      this.#stopExtending(ids[i]!)
      if (claim !== undefined && !lost.has(claim.receipt) && ms > claim.lockMs)
        this.#goOnExtending(ids[i]!, claim, ms)
    }
    return ids.filter((_, i) => claims[i] === undefined || lost.has(claims[i].receipt))
  }

  /** A renewal lasts as long as the first lock has. So a longer time is made of several, for as long as this process lives. */
  #goOnExtending(id: string, { token, lockMs }: Claim, ms: number): void {
    const stepMs = Math.min(lockMs / 2, ms - lockMs)
    this.#extended.set(
      id,
      setTimeout(() => this.extend([id], [token], ms - stepMs).catch(() => {}), stepMs).unref(),
    )
  }

  #stopExtending(id: string): void {
    clearTimeout(this.#extended.get(id))
    this.#extended.delete(id)
  }

  close(): void {
    for (const id of this.#extended.keys()) this.#stopExtending(id)
  }
}
