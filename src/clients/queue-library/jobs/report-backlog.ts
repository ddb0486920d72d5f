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
  #underWay = 0
  #idle: PromiseWithResolvers<void> | undefined

  constructor(onError: (error: unknown) => void) {
    this.#onError = onError
  }

  /** Resolves when all so far are stored or refused. Undefined: they are. */
  get sent(): Promise<void> | undefined {
    return this.#idle?.promise
  }

  /** `kept`: how many of this kind may wait. Resolves when this report is stored, or one that has replaced it. */
  add(kind: string, kept: number, send: Send): Promise<void> {
    if (this.#underWay < UNDER_WAY_MAX && this.#waiting.size === 0) return this.#send([send])
    const waiting = this.#waiting.getOrInsertComputed(kind, newWaiting)
    if (waiting.sends.push(send) > kept) waiting.replaced += waiting.sends.splice(0, 1).length
    return waiting.stored.promise
  }

  #send(sends: readonly Send[], replaced = 0): Promise<void> {
    this.#idle ??= Promise.withResolvers()
    const all = sends.map((send, i) => {
      this.#underWay += 1
      const sending = send(i === 0 ? replaced : 0)
      void sending.catch(this.#onError).then(() => this.#ended())
      return sending
    })
    return unheeded(Promise.all(all).then(() => {}))
  }

  #ended(): void {
    if (--this.#underWay > 0) return
    for (const { sends, stored, replaced } of this.#waiting.values())
      stored.resolve(this.#send(sends, replaced))
    this.#waiting.clear()
    if (this.#underWay > 0) return
    this.#idle!.resolve()
    this.#idle = undefined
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
