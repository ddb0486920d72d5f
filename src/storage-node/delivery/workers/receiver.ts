import { DmqError } from '../../../shared/base/errors.ts'
import { sleep, timeoutOf, within } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { DeliveredJob } from '../../../shared/protocol/peers/job-messages.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'
import { RETRY_TIMEOUT_MS, UNKNOWN } from '../../broker/peer-client.ts'
import { handOutMs } from '../../queues/job.ts'
import { requireInTouch } from './cut-off.ts'
import type { Leaders } from './leaders.ts'
import type { LeaderPlan, PartitionOffer } from './receive-plan.ts'
import { planInOrder } from './receive-plan.ts'
import { nextStep } from './receive-steps.ts'
import { UnsentResponses } from './unsent-responses.ts'
import { WaitingLine } from './waiting-line.ts'

/** A leader that takes longer to say what it has is passed over. */
const POLL_TIMEOUT_MS = 1_000
/** A wake may be lost, and a leader that is missing sends none. */
const POLL_MS = 1_000
const LEADERS_POLL_MS = 50
/** How often a request checks whether its client has read the earlier responses. */
const UNREAD_POLL_MS = 100

export type Source = {
  readonly group: string
  readonly topicId: string
  /** Left out: all. */
  readonly partitions?: readonly number[]
}

export type Receiving = {
  readonly worker: string
  readonly max: number
  readonly waitMs: number
  /** 0: as the group is configured. */
  readonly lockMs: number
  /** Empty: the request has no id. */
  readonly request: string
  /** True: the request may have got jobs before. So it takes no others while a leader is missing, within the retry timeout. */
  readonly isRepeat: boolean
  /** Aborted when the worker is gone. */
  readonly left: AbortSignal
  /** The connection of the request, if that has others too. */
  readonly stream?: object | undefined
  /** Throws if the worker may not have jobs any more. */
  readonly checkRights: () => void
  /** Begins with the first acquisition, so that both share a commit. If it fails, the jobs are given back. */
  readonly beside?: (() => Promise<void>) | undefined
}

/** A request with the time at which it has come, in monotonic milliseconds. */
type Running = Receiving & Source & { readonly began: number }
type Taken = {
  readonly group: string
  readonly jobs: readonly DeliveredJob[]
  readonly giveBack: () => void
  readonly staleAt: number
}

/** Gets jobs for workers from the leaders of all partitions. It waits without locking anything, so `max` is exact. */
export class Receiver {
  readonly unsent = new UnsentResponses()
  readonly #broker: Broker
  readonly #leaders: Leaders
  readonly #lines = new Map<string, WaitingLine>()
  /** Each acquisition begins with another partition. */
  #turn = 0
  #calls = 0
  #isStopped = false

  constructor(broker: Broker, leaders: Leaders) {
    this.#broker = broker
    this.#leaders = leaders
    broker.peers.serve(messages.wakeWorkers, async ({ group, topicId }) => {
      this.#lines.get(`${topicId} ${group}`)?.wake()
      return {}
    })
  }

  /** Ends all waits, as if their time were over. */
  stop(): void {
    this.#isStopped = true
    for (const line of this.#lines.values()) line.wake()
  }

  /** Called after acknowledgements. A worker that has finished a suspect may get the next, which no leader of another partition knows. */
  acknowledged(group: string, topicId: string): void {
    const line = this.#lines.get(`${topicId} ${group}`)
    if (line?.awaitsSuspects === true) line.wake()
  }

  async receive(asked: Receiving & Source): Promise<DeliveredJob[]> {
    return (await this.receiveInOrder([asked], asked))[0] ?? []
  }

  /** Resolves with the jobs of each queue. A later one gets only the slots that those before it leave. */
  async receiveInOrder(sources: readonly Source[], asked: Receiving): Promise<DeliveredJob[][]> {
    const names = sources.map(({ topicId, group }) => `${topicId} ${group}`)
    const lines = names.map(name => {
      const line = this.#lines.get(name) ?? new WaitingLine(this.#broker.clock)
      this.#lines.set(name, line)
      line.users += 1
      return line
    })
    const began = this.#broker.clock.monotonic()
    try {
      return await this.#receive(
        sources.map(source => ({ ...asked, ...source, began })),
        lines,
      )
    } finally {
      for (const [i, line] of lines.entries()) {
        line.users -= 1
        if (line.users === 0) this.#lines.delete(names[i]!)
        else line.wakeNext()
      }
    }
  }

  async #receive(queues: readonly Running[], lines: readonly WaitingLine[]): Promise<DeliveredJob[][]> {
    const { clock } = this.#broker
    const asked = queues[0]!
    const waitEnd = clock.monotonic() + asked.waitMs
    const retryEnd = clock.monotonic() + timeoutOf(clock, RETRY_TIMEOUT_MS)
    const countWakes = (): number => lines.reduce((sum, { wakes }) => sum + wakes, 0)
    for (let { beside } = asked; !asked.left.aborted; beside = undefined) {
      const wakes = countWakes()
      const polls = await Promise.all(queues.map(queue => this.#poll(queue)))
      const isServed = polls.some(({ offers }) => offers.length > 0)
      const isWhole = polls.every(poll => poll.isWhole)
      const hasLeft = polls.some(poll => poll.hasLeft)
      const mayRetry = clock.monotonic() < retryEnd && !this.#isStopped
      const awaitsLeaders = mayRetry && !isWhole && (asked.isRepeat || !isServed)
      const max = this.unsent.jobsFor(queues, asked.stream, asked.max)
      const wanted = polls.map(({ offers }, i) =>
        offers.filter(({ partition }) => queues[i]!.partitions?.includes(partition) ?? true),
      )
      const plans = awaitsLeaders || max === 0 || hasLeft ? [] : planInOrder(wanted, max, this.#turn)
      const hasPlan = plans.some(plan => plan.length > 0)
      if (hasPlan) this.#turn += 1
      const jobs = await this.#acquireAll(queues, plans, beside)
      if (jobs.some(some => some.length > 0) || hasLeft) return jobs
      for (const [i, { offers }] of polls.entries())
        lines[i]!.awaitsSuspects = offers.some(
          ({ suspects }) => suspects !== null && suspects.offer.suspects > 0,
        )

      const leftMs = this.#isStopped ? 0 : waitEnd - clock.monotonic()
      const step = nextStep({
        isServed,
        awaitsLeaders,
        isPollStale: hasPlan || beside !== undefined,
        wasWoken: countWakes() !== wakes,
        mayWait: leftMs > 0,
        mayRetry,
      })
      const findsNone = step !== 'retryNow' && step !== 'waitForJobs'
      if (findsNone && this.#broker.clusterView.lacksController && !this.#isStopped)
        await Promise.all(queues.map(queue => requireInTouch(this.#broker, queue)))
      switch (step) {
        case 'retryNow':
          await nextTurn(clock)
          break
        case 'waitForLeaders':
          await WaitingLine.wait(lines, LEADERS_POLL_MS, LEADERS_POLL_MS, asked.left)
          break
        case 'waitForJobs':
          if (max === 0) await this.#untilRead(queues, lines, waitEnd)
          else await WaitingLine.wait(lines, leftMs, isWhole ? POLL_MS : 2 * LEADERS_POLL_MS, asked.left)
          break
        case 'notServed':
          throw notServed(asked)
        case 'timedOut':
          return []
      }
    }
    return []
  }

  /** Waits until the client may have jobs again. It does so outside the lines, where it would take the turns of others. */
  async #untilRead(queues: readonly Running[], lines: readonly WaitingLine[], end: number): Promise<void> {
    const { clock } = this.#broker
    const { stream, left } = queues[0]!
    for (const line of lines) line.wakeNext()
    const mayWait = (): boolean => !left.aborted && !this.#isStopped && clock.monotonic() < end
    while (mayWait() && this.unsent.jobsFor(queues, stream, 1) === 0)
      await sleep(clock, Math.min(UNREAD_POLL_MS, end - clock.monotonic()))
  }

  /** Asks all leaders what they have. `isWhole`: every partition has answered. */
  async #poll({ group, topicId, worker, request, waitMs, began, checkRights }: Running) {
    const { clusterView, clock } = this.#broker
    checkRights()
    const topic = clusterView.image.topicById(topicId)
    if (topic === undefined)
      throw new DmqError('UNKNOWN_TOPIC', `the topic of the queue ${group} was deleted`)
    const leaders = new Set(topic.rows.map(row => clusterView.image.partition(row).leader))
    const wakes = waitMs > 0 ? clusterView.brokerId : -1
    const ageMs = Math.floor(clock.monotonic() - began)
    let hasLeft = false
    const looking = Array.from(leaders, async brokerId => {
      if (brokerId === null) return []
      const asking = this.#broker.peerClient.ask(brokerId, messages.pollJobs, {
        group,
        topicId,
        worker,
        request,
        wakes,
        ageMs,
        waitMs,
      })
      const answer = await (brokerId === clusterView.brokerId
        ? asking
        : within(asking, POLL_TIMEOUT_MS, clock, null))
      if (answer?.isUnknownGroup === true) throw unknownQueue(group)
      hasLeft ||= answer?.hasLeft === true
      return answer?.partitions.map((one): PartitionOffer => ({ ...one, brokerId })) ?? []
    })
    const offers = (await Promise.all(looking)).flat()
    return {
      offers,
      hasLeft,
      isWhole: new Set(offers.map(({ partition }) => partition)).size >= topic.rows.length,
    }
  }

  async #acquireAll(
    queues: readonly Running[],
    plans: readonly (readonly LeaderPlan[])[],
    beside: Receiving['beside'],
  ): Promise<DeliveredJob[][]> {
    const { checkRights, left, stream } = queues[0]!
    const isMaking = stream !== undefined && plans.some(plan => plan.length > 0)
    const besides = beside?.()
    const taking = Promise.all(plans.flatMap((plan, i) => plan.map(take => this.#acquire(queues[i]!, take))))
    if (isMaking) this.unsent.making(queues, stream, 1)
    try {
      const [taken] = await Promise.all([taking, besides])
      checkRights()
      // Another leader may have taken so long that these locks would end before their worker renews them.
      const now = this.#broker.clock.monotonic()
      const fresh = left.aborted ? [] : taken.filter(({ staleAt }) => now < staleAt)
      for (const one of taken) if (!fresh.includes(one) && one.jobs.length > 0) one.giveBack()
      return queues.map(({ group }) => fresh.flatMap(one => (one.group === group ? one.jobs : [])))
    } catch (error) {
      for (const { giveBack } of await taking) giveBack()
      throw error
    } finally {
      if (isMaking) this.unsent.making(queues, stream, -1)
    }
  }

  async #acquire(
    { group, topicId, worker, request, lockMs, began }: Running,
    { brokerId, ...take }: LeaderPlan,
  ): Promise<Taken> {
    const call = `${this.#broker.clusterView.incarnationId.slice(0, 8)}${(this.#calls++).toString(36)}`
    const giveBack = (): void =>
      void this.#leaders.giveBack({ group, topicId, worker, call }, take.partitions)
    const askedAt = this.#broker.clock.monotonic()
    const asked = {
      group,
      topicId,
      worker,
      request,
      call,
      lockMs,
      ageMs: Math.floor(askedAt - began),
      ...take,
    }
    const response = await this.#broker.peerClient.askOnce(brokerId, messages.acquireJobs, asked)
    // The leader may have locked jobs of which nobody will hear.
    const isUnknown = response === UNKNOWN || response.isDoubtful
    if (isUnknown) giveBack()
    const jobs = isUnknown ? [] : response.jobs
    return { group, jobs, giveBack, staleAt: askedAt + handOutMs(jobs[0]?.lockMs ?? 0) }
  }
}

export function unknownQueue(group: string): DmqError {
  return new DmqError(
    'UNKNOWN_GROUP',
    `there is no queue ${JSON.stringify(group)}. List the queues with: dmq queue list. Create one with: dmq queue create`,
  )
}

function notServed({ group }: Source): DmqError {
  return new DmqError(
    'COORDINATOR_NOT_AVAILABLE',
    `no partition of the queue ${group} is served now: its leaders or its coordinator are missing. Try again; dmq explain group ${group} says more`,
  )
}
