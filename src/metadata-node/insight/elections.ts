import type { Election } from '../../shared/protocol/rest/overview-schemas.ts'

const KEPT = 100

type Seen = { readonly role: string; readonly term: number; readonly leader: number | null }
/** `heardAt`: when the controller before was heard last. Times are epoch milliseconds. */
type Moment = { readonly time: number; readonly heardAt: number | null; readonly version: number }

/** The elections that this node has seen since its start. */
export class Elections {
  readonly all: Election[] = []
  #lost: { readonly heardAt: number | null; readonly at: number } | null = null
  #campaignAt: number | null = null

  /** Since when this node knows no controller; null: it knows one, or never has. */
  get lostAt(): number | null {
    return this.#lost?.at ?? null
  }

  changed({ role, term, leader }: Seen, { time, heardAt, version }: Moment): void {
    const last = this.all.at(-1)
    if (role === 'CANDIDATE') this.#campaignAt ??= time
    if (leader === null) {
      if (last !== undefined) this.#lost ??= { heardAt, at: time }
      return
    }
    const lost = this.#lost
    const campaignAt = this.#campaignAt
    this.#lost = null
    this.#campaignAt = null
    if (last?.term === term) return
    const lastHeardAt = last === undefined ? null : (lost?.heardAt ?? heardAt)
    this.all.push({
      term,
      leader,
      before: last?.leader ?? null,
      lastHeardAt,
      lostAt: lost?.at ?? null,
      campaignAt,
      electedAt: time,
      pauseMs: lastHeardAt === null ? null : time - lastHeardAt,
      version,
    })
    if (this.all.length > KEPT) this.all.shift()
  }
}
