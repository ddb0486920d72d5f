import type { Sender } from '../../../src/shared/base/foreign-nodes.ts'
import type { ClientSocket } from '../../../src/shared/io/request-client.ts'
import type { Chance } from '../../harness/chance.ts'
import type { Links } from '../world/links.ts'
import type { ProcessLife } from '../world/process-life.ts'
import type { Timeline } from '../world/timeline.ts'

/** A process that sends requests. */
export type Caller = { readonly nodeId: number; readonly life: ProcessLife }

/** A process that takes requests. */
export interface Site extends Caller {
  /** False while it starts: connections are refused. */
  readonly listens: boolean
  serve(from: number, request: Request): Promise<Answer>
  /** Takes a connection of a Kafka client. Only storage nodes do. */
  acceptClient?(socket: ClientSocket): void
}

export type Request = {
  readonly method: string
  /** Includes the query. */
  readonly path: string
  readonly body?: unknown
  readonly headers?: Readonly<Record<string, string>>
  /** Left out: a client has sent it. */
  readonly sender?: Sender | undefined
}
export type Answer = {
  readonly status: number
  readonly body: unknown
  readonly headers?: Readonly<Record<string, string>>
}

export type WireParts = {
  readonly timeline: Timeline
  readonly links: Links
  readonly chance: Chance
  /** The process that runs on a machine now. */
  readonly site: (nodeId: number) => Site | null
  readonly isPowered: (nodeId: number) => boolean
  /** Percentage of requests, and of answers, that are lost without a trace. */
  readonly lossPercent: () => number
}

/**
 * Requests between processes, each on a connection of its own. They may be late, lost, refused where no process listens,
 * or reset where it dies. Cuts are one-way: the answer to a request that was carried out can be lost.
 */
export class Wire {
  readonly timeline: Timeline
  readonly links: Links
  readonly site: WireParts['site']
  readonly isPowered: WireParts['isPowered']
  readonly #parts: WireParts

  constructor(parts: WireParts) {
    this.#parts = parts
    this.timeline = parts.timeline
    this.links = parts.links
    this.site = parts.site
    this.isPowered = parts.isPowered
  }

  /** Rejects with ECONNREFUSED, ECONNRESET or a timeout. Never settles once the caller has died. */
  call(from: Caller, to: number, request: Request, timeoutMs: number): Promise<Answer> {
    return new Promise((resolve, reject) => {
      let over = false
      const finish = (run: () => void): void => {
        if (over) return
        over = true
        late.cancelled = true
        run()
      }
      const fail = (code: string) => (): void => finish(() => reject(errorOf(code, to)))
      const late = this.timeline.after(timeoutMs, () => from.life.enter('timer', fail('ETIMEDOUT')))
      const back = (run: () => void): void =>
        this.#carry(to, from.nodeId, () => from.life.enter('frame', run))
      const settle = (answer: Answer): void => finish(() => resolve(answer))
      this.#carry(from.nodeId, to, () => {
        const site = this.site(to)
        if (site?.listens) return this.#serve(site, from.nodeId, request, { back, fail, settle })
        if (this.isPowered(to)) back(fail('ECONNREFUSED'))
      })
    })
  }

  #serve(
    site: Site,
    from: number,
    request: Request,
    {
      back,
      fail,
      settle,
    }: {
      back: (run: () => void) => void
      fail: (code: string) => () => void
      settle: (answer: Answer) => void
    },
  ): void {
    const forget = site.life.onEnd(() => {
      // A machine without power sends nothing.
      this.timeline.after(0, () => {
        if (this.isPowered(site.nodeId)) back(fail('ECONNRESET'))
      })
    })
    site.life.enter('frame', () => {
      void site.serve(from, request).then(answer => {
        forget()
        if (site.life.alive) back(() => settle(answer))
      })
    })
  }

  /** Returns a function that carries messages one way, in their order. After a lost one, none arrives. */
  stream(from: number, to: number): (arrived: () => void) => void {
    let lastArrival = 0
    let isBroken = false
    return arrived => {
      isBroken ||= this.#isLost(from, to)
      if (isBroken) return
      lastArrival = Math.max(lastArrival, this.links.arrival(from, to, this.timeline.now))
      this.timeline.at(lastArrival, arrived)
    }
  }

  /** Carries a message one way: in time, late, or never. */
  #carry(from: number, to: number, arrived: () => void): void {
    const { links, timeline } = this
    if (links.isCut(from, to) || this.#isLost(from, to)) return
    timeline.at(links.arrival(from, to, timeline.now), () => {
      if (!links.isCut(from, to)) arrived()
    })
  }

  #isLost(from: number, to: number): boolean {
    const percent = this.#parts.lossPercent()
    return from !== to && percent > 0 && this.#parts.chance.happens(percent / 100)
  }
}

export function errorOf(code: string, to: number): Error {
  return Object.assign(new Error(`${code}, node ${to}`), { code })
}
