import type { Clock, Timer } from '../../../shared/io/clock.ts'
import { within } from '../../../shared/io/clock.ts'
import { inSteps, nextTurn } from '../../../shared/io/in-steps.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { TRANSACTIONS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import { GroupLags } from './group-lags.ts'
import type { GroupLosses } from './group-losses.ts'
import type { Round, StorageNodes } from './round.ts'
import { NO_ROUND } from './round.ts'
import { TimeTally } from './time-tally.ts'
import { TopicTally } from './topic-tally.ts'
import { DAY, POINT_MS, Trends } from './trends.ts'

/** A round begins so long after the last one at the earliest; `share`: and after so many times its duration. So a large cluster is asked less often. */
const WATCHED = { ms: 500, share: 10 }
const UNWATCHED = { ms: POINT_MS, share: 50 }
/** A reader waits no longer for a round than this, and then gets the one before. */
const WAIT_MS = 400

export type SurveyParts = {
  readonly image: () => Image
  readonly clock: Clock
  readonly storage: StorageNodes
  readonly onBug: (error: unknown) => void
}

/** Asks the storage nodes for their figures, in rounds: often while somebody looks, and now and then for the trends. */
export class Survey {
  readonly trends = new Trends()
  readonly trendsOfDay = new Trends(DAY)
  /** Called with each round. */
  onRound: (round: Round) => void = () => {}
  readonly #parts: SurveyParts
  readonly #topics = new TopicTally()
  readonly #times = new TimeTally()
  readonly #lags: GroupLags
  #last: Round = NO_ROUND
  #running: Promise<Round> | null = null
  #endedAt = Number.NEGATIVE_INFINITY
  #tookMs = 0
  #timer: Timer | null = null
  #soon: Timer | null = null
  #isStopped = false

  constructor(parts: SurveyParts) {
    this.#parts = parts
    this.#lags = new GroupLags({
      ...parts,
      hasTransactions: () => parts.image().topic(TRANSACTIONS_TOPIC) !== undefined,
      partitionsOf: topic => parts.image().topic(topic)?.rows.length ?? 0,
    })
    this.#plan()
  }

  get losses(): GroupLosses {
    return this.#lags.losses
  }

  /** Returns the newest round at once, and begins the next if it is due. */
  peek(): Round {
    const { ms, share } = WATCHED
    if (this.#parts.clock.monotonic() - this.#endedAt >= Math.max(ms, share * this.#tookMs)) this.#begin()
    return this.#last
  }

  /** The same, but it waits a moment for the round that is under way. */
  fresh(): Promise<Round> {
    const last = this.peek()
    return this.#running === null
      ? Promise.resolve(last)
      : within(this.#running, WAIT_MS, this.#parts.clock, last)
  }

  /** Asks soon, if a storage node has come that the last round lacks. Rates are differences, so what it takes before its first report is in none. */
  brokersChanged(): void {
    if (this.#isStopped || this.#soon !== null) return
    this.#soon = this.#parts.clock.timer(WATCHED.ms, () => {
      this.#soon = null
      if (askedIn(this.#parts.image()).some(({ brokerId }) => !this.#last.brokers.has(brokerId)))
        this.#begin()
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#soon?.cancel()
    this.#timer?.cancel()
  }

  #plan(): void {
    this.#timer?.cancel()
    if (this.#isStopped) return
    const delayMs = Math.min(Math.max(UNWATCHED.ms, UNWATCHED.share * this.#tookMs), 8 * POINT_MS)
    this.#timer = this.#parts.clock.timer(delayMs, () => this.#begin())
  }

  #begin(): void {
    if (this.#running !== null || this.#isStopped) return
    const { clock, onBug } = this.#parts
    const began = clock.monotonic()
    this.#running = this.#round()
      .catch(onBug)
      .then(round => {
        this.#last = round ?? this.#last
        this.#running = null
        this.#endedAt = clock.monotonic()
        // To wait for a broker that hangs is no work.
        if (this.#last.silent.length === 0) this.#tookMs = this.#endedAt - began
        this.#plan()
        return this.#last
      })
  }

  async #round(): Promise<Round> {
    const { clock, storage } = this.#parts
    const image = this.#parts.image()
    const reports = await Promise.all(
      askedIn(image).map(async ({ brokerId }) => {
        const [led, coordinated] = await Promise.all([storage.topics(brokerId), storage.groups(brokerId)])
        const queues = coordinated?.hasQueues === true ? await storage.queues(brokerId) : null
        return { brokerId, led, coordinated, queues }
      }),
    )
    const time = Math.round(clock.epoch())
    const tallied = await inSteps(this.#topics.add(image, reports, clock.monotonic()), clock)
    const groups = await this.#lags.of(reports.flatMap(({ coordinated }) => coordinated?.groups ?? []))
    const silent = reports
      .filter(({ led, coordinated }) => !led || !coordinated)
      .map(({ brokerId }) => brokerId)
    const queues = reports.flatMap(report => report.queues ?? [])
    const round = { time, ...tallied, groups, queues, jobTimes: this.#times.add(reports), silent }
    await nextTurn(clock)
    this.trends.add(round)
    await nextTurn(clock)
    this.trendsOfDay.add(round)
    this.onRound(round)
    return round
  }
}

/** A broker without an incarnation is a plain client, and no storage node. */
function askedIn(image: Image): Broker[] {
  return image.brokers().filter(one => image.isActive(one.brokerId) && one.incarnationId !== null)
}
