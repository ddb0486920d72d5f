/** With so many reports of one job under way, further ones wait here. */
export const UNDER_WAY_MAX = 100

/** `replaced`: how many reports of its kind were dropped just before it. */
type Send = (replaced: number) => Promise<unknown>
type Waiting = { readonly sends: Send[]; readonly stored: PromiseWithResolvers<void>; replaced: number }

/**
 * Bounds the reports of a job that its handler does not await. Of those that wait, only the newest of each kind are kept, since the job
 * would keep no others either. They share one promise.
 */
export class ReportBacklog {
  readonly #onError: (error: unknown) => void
  readonly #waiting = new Map<string, Waiting>()
  readonly #underWay = new Set<Promise<void>>()

  constructor(onError: (error: unknown) => void) {
    this.#onError = onError
  }

  /** Resolves when all so far are stored or refused. Later ones may come for ever. Undefined: they are. */
  get sent(): Promise<unknown> | undefined {
    if (this.#underWay.size === 0) return undefined
    const first = Promise.all(this.#underWay)
    return this.#waiting.size === 0 ? first : first.then(() => Promise.all(this.#underWay))
  }

  /** `kept`: how many of this kind may wait. Resolves when this report is stored, or one that has replaced it. */
  add(kind: string, kept: number, send: Send): Promise<void> {
    if (this.#underWay.size < UNDER_WAY_MAX && this.#waiting.size === 0) return this.#send([send])
    const waiting = this.#waiting.getOrInsertComputed(kind, newWaiting)
    if (waiting.sends.push(send) > kept) waiting.replaced += waiting.sends.splice(0, 1).length
    return waiting.stored.promise
  }

  #send(sends: readonly Send[], replaced = 0): Promise<void> {
    const all = sends.map((send, i) => {
      const sending = send(i === 0 ? replaced : 0)
      const ended: Promise<void> = sending.catch(this.#onError).then(() => this.#ended(ended))
      this.#underWay.add(ended)
      return sending
    })
    return unheeded(Promise.all(all).then(() => {}))
  }

  #ended(report: Promise<void>): void {
    this.#underWay.delete(report)
    if (this.#underWay.size > 0) return
    for (const { sends, stored, replaced } of this.#waiting.values())
      stored.resolve(this.#send(sends, replaced))
    this.#waiting.clear()
  }
}

function newWaiting(): Waiting {
  const stored = Promise.withResolvers<void>()
  void unheeded(stored.promise)
  return { sends: [], stored, replaced: 0 }
}

/** Handlers seldom await their reports, and a failure must not end their process. */
export function unheeded(promise: Promise<void>): Promise<void> {
  promise.catch(() => {})
  return promise
}
