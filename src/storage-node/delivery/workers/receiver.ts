import { commandLine } from '../../../shared/base/command-line.ts'
import type { EndSignal } from '../../../shared/base/end-signal.ts'
import { DmqError } from '../../../shared/base/errors.ts'
import { after, allOf, type Soon } from '../../../shared/base/soon.ts'
import { type Clock, sleep, timeoutOf, within } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { DeliveredJob } from '../../../shared/protocol/peers/job-messages.ts'
import type { ResponseIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'
import { RETRY_TIMEOUT_MS, UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { handOutMs } from '../../queues/job.ts'
import { requireInTouch } from './cut-off.ts'
import type { LeaderSide } from './leader-side.ts'
import type { Leaders } from './leaders.ts'
import { type LeaderPlan, type PartitionOffer, planEarly, planInOrder } from './receive-plan.ts'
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
  readonly left: EndSignal
  /** The connection of the request, if that has others too. */
  readonly stream?: object | undefined
  /** Throws if the worker may not have jobs any more. */
  readonly checkRights: () => void
  /** True: the queue has become direct, or is no longer. The request then ends without jobs. */
  readonly isOutdated?: (() => boolean) | undefined
  /** Given by a caller that waits itself, for leaders too. True: they wake this node when they have jobs. */
  readonly wantsWake?: boolean
  /** True: it gets only the jobs that it has got before. */
  readonly takesNoMore?: boolean
  /** Begins with the first acquisition, so that both share a commit. If it fails, the jobs are given back. */
  readonly beside?: (() => Promise<void>) | undefined
}

/** A request at this node. `began`: monotonic milliseconds. */
type Running = {
  readonly asked: Receiving
  readonly queues: readonly Source[]
  readonly lines: readonly WaitingLine[]
  readonly began: number
}
/** What the leaders of a queue have. `isWhole`: every partition has answered. */
type Poll = { readonly offers: PartitionOffer[]; readonly hasLeft: boolean; readonly isWhole: boolean }
type Taken = {
  /** The index of its queue. */
  readonly queue: number
  readonly jobs: DeliveredJob[]
  readonly giveBack: () => void
  readonly staleAt: number
}

/** Gets jobs for workers from the leaders of all partitions. It waits without locking anything, so `max` is exact. */
export class Receiver {
  readonly unsent = new UnsentResponses()
  readonly #broker: Broker
  readonly #leaders: Leaders
  readonly #here: Pick<LeaderSide, 'offers' | 'acquire'>
  /** The waits of a busy queue end within a moment. */
  readonly #waitClock: Pick<Clock, 'monotonic' | 'timer'>
  readonly #lines = new Map<string, WaitingLine>()
  /** Each acquisition begins with another partition. */
  #turn = 0
  #calls = 0
  #isStopped = false

  constructor(broker: Broker, leaders: Leaders, here: Pick<LeaderSide, 'offers' | 'acquire'>) {
    const { clock, timeouts } = broker
    this.#broker = broker
    this.#leaders = leaders
    this.#here = here
    this.#waitClock = {
      monotonic: () => clock.monotonic(),
      timer: (ms, callback) => timeouts.timer(ms, callback),
    }
    broker.peers.serve(messages.wakeWorkers, async ({ group, topicId }) => {
      this.wake(group, topicId)
      return {}
    })
  }

  /** Called when a leader has work. */
  wake(group: string, topicId: string): void {
    this.#lines.get(`${topicId} ${group}`)?.wake()
  }

  wakeAt(brokerId: number, group: string, topicId: string): void {
    if (brokerId === this.#broker.clusterView.brokerId) this.wake(group, topicId)
    else void this.#broker.peerClient.ask(brokerId, messages.wakeWorkers, { group, topicId })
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

  get isStopped(): boolean {
    return this.#isStopped
  }

  async receive(asked: Receiving & Source): Promise<DeliveredJob[]> {
    return (await this.receiveInOrder([asked], asked))[0] ?? []
  }

  /** Resolves with the jobs of each queue. A later one gets only the slots that those before it leave. */
  receiveInOrder(sources: readonly Source[], asked: Receiving): Promise<DeliveredJob[][]> {
    const began = this.#broker.clock.monotonic()
    return this.#inLines(sources, lines => this.#receive({ asked, queues: sources, lines, began }))
  }

  /** Looks for jobs until `look` resolves with some, and waits in the lines of the queues between two looks. Null: the time is over. */
  lookUntil<Jobs>(
    sources: readonly Source[],
    { waitMs, left }: Pick<Receiving, 'waitMs' | 'left'>,
    look: (leftMs: number) => Promise<Jobs | null>,
  ): Promise<Jobs | null> {
    const { clock } = this.#broker
    const end = clock.monotonic() + waitMs
    const leftMs = (): number =>
      this.#isStopped || left.aborted ? 0 : Math.max(0, Math.floor(end - clock.monotonic()))
    return this.#inLines(sources, async lines => {
      const countWakes = (): number => lines.reduce((sum, { wakes }) => sum + wakes, 0)
      for (;;) {
        const wakes = countWakes()
        const jobs = await look(leftMs())
        if (jobs !== null || leftMs() === 0) return jobs
        await (countWakes() === wakes ? WaitingLine.wait(lines, leftMs(), POLL_MS, left) : nextTurn(clock))
        if (left.aborted) return null
      }
    })
  }

  async #inLines<T>(
    sources: readonly Source[],
    work: (lines: readonly WaitingLine[]) => Promise<T>,
  ): Promise<T> {
    const names = sources.map(({ topicId, group }) => `${topicId} ${group}`)
    const lines = names.map(name => {
      const line = this.#lines.get(name) ?? new WaitingLine(this.#waitClock)
      this.#lines.set(name, line)
      line.users += 1
      return line
    })
    try {
      return await work(lines)
    } finally {
      lines.forEach((line, i) => {
        line.users -= 1
        if (line.users === 0) this.#lines.delete(names[i]!)
        else line.wakeNext()
      })
    }
  }

  async #receive(request: Running): Promise<DeliveredJob[][]> {
    const { clock } = this.#broker
    const { asked, queues, lines, began } = request
    const waitEnd = began + asked.waitMs
    const retryEnd = began + timeoutOf(clock, RETRY_TIMEOUT_MS)
    const countWakes = (): number => lines.reduce((sum, { wakes }) => sum + wakes, 0)
    for (let { beside } = asked; !asked.left.aborted; beside = undefined) {
      const wakes = countWakes()
      asked.checkRights()
      if (beside === undefined && asked.isOutdated?.()) return []
      const polling = allOf(queues.map(queue => this.#poll(request, queue)))
      const polls = polling instanceof Promise ? await polling : polling
      const isServed = polls.some(({ offers }) => offers.length > 0)
      const isWhole = polls.every(poll => poll.isWhole)
      const hasLeft = polls.some(poll => poll.hasLeft)
      const mayRetry = clock.monotonic() < retryEnd && !this.#isStopped
      const awaitsLeaders =
        mayRetry && !isWhole && (asked.isRepeat || (!isServed && asked.wantsWake === undefined))
      const max = this.unsent.jobsFor(queues, asked.stream, asked.max)
      const wanted = polls.map(({ offers }, i) => {
        const { partitions } = queues[i]!
        if (asked.takesNoMore) return offers.filter(({ hasRedelivery }) => hasRedelivery)
        return partitions === undefined
          ? offers
          : offers.filter(({ partition }) => partitions.includes(partition))
      })
      const mayTake = !awaitsLeaders && max > 0 && !hasLeft
      const ready = mayTake ? planInOrder(wanted, Math.min(max, partOf(wanted, lines)), this.#turn) : []
      const hasPlan = ready.some(plan => plan.length > 0)
      if (hasPlan) this.#turn += 1
      // Acknowledgements must not wait for the commit of a new record.
      const plans =
        mayTake && !hasPlan && beside === undefined
          ? planEarly(wanted, Math.min(max, partOf(wanted, lines)))
          : ready
      if (beside !== undefined || plans.some(plan => plan.length > 0)) {
        const jobs = await this.#acquireAll(request, plans, beside)
        if (jobs.some(some => some.length > 0)) return jobs
      }
      if (hasLeft) return []
      polls.forEach(({ offers }, i) => {
        lines[i]!.awaitsSuspects = offers.some(
          ({ suspects }) => suspects !== null && suspects.offer.suspects > 0,
        )
      })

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
          if (max === 0) await this.#untilRead(request, waitEnd)
          else if (!asked.left.aborted)
            await WaitingLine.wait(lines, leftMs, isWhole ? POLL_MS : 2 * LEADERS_POLL_MS, asked.left)
          break
        case 'notServed':
          throw notServed(queues[0]!)
        case 'timedOut':
          return []
      }
    }
    return []
  }

  /** Waits until the client may have jobs again. It does so outside the lines, where it would take the turns of others. */
  async #untilRead({ asked: { stream, left }, queues, lines }: Running, end: number): Promise<void> {
    const { clock } = this.#broker
    for (const line of lines) line.wakeNext()
    const mayWait = (): boolean => !left.aborted && !this.#isStopped && clock.monotonic() < end
    while (mayWait() && this.unsent.jobsFor(queues, stream, 1) === 0)
      await sleep(clock, Math.min(UNREAD_POLL_MS, end - clock.monotonic()))
  }

  /** Asks all leaders what they have. Where this node leads, that is one call and no wait. */
  #poll(
    { asked: { worker, request, waitMs, wantsWake }, began }: Running,
    { group, topicId }: Source,
  ): Soon<Poll> {
    const { clusterView, clock, peerClient } = this.#broker
    const { image, brokerId: own } = clusterView
    const topic = image.topicById(topicId)
    if (topic === undefined)
      throw new DmqError('UNKNOWN_TOPIC', `the topic of the queue ${group} was deleted`)
    const leaders: number[] = []
    for (const row of topic.rows) {
      const { leader } = image.partition(row)
      if (leader !== null && !leaders.includes(leader)) leaders.push(leader)
    }
    const ageMs = Math.floor(clock.monotonic() - began)
    const question = {
      group,
      topicId,
      worker,
      request,
      wakes: waitMs > 0 || wantsWake ? own : -1,
      ageMs,
      waitMs,
    }
    const asking = leaders.map(
      (brokerId): Soon<ResponseIn<typeof messages.pollJobs> | null> =>
        brokerId === own
          ? this.#here.offers(question)
          : within(peerClient.ask(brokerId, messages.pollJobs, question), POLL_TIMEOUT_MS, clock, null),
    )

    return after(allOf(asking), answers => {
      if (answers.some(answer => answer?.isUnknownGroup === true)) throw unknownQueue(group)
      const offers: PartitionOffer[] = []
      answers.forEach((answer, i) => {
        for (const { partition, available, hasRedelivery, suspects, early = 0 } of answer?.partitions ?? [])
          offers.push({ partition, available, hasRedelivery, suspects, early, brokerId: leaders[i]! })
      })
      // Two nodes may both believe that they lead a partition.
      const served = leaders.length === 1 ? offers.length : new Set(offers.map(one => one.partition)).size
      return {
        offers,
        hasLeft: answers.some(answer => answer?.hasLeft === true),
        isWhole: served >= topic.rows.length,
      }
    })
  }

  async #acquireAll(
    request: Running,
    plans: readonly (readonly LeaderPlan[])[],
    beside: Receiving['beside'],
  ): Promise<DeliveredJob[][]> {
    const { queues } = request
    const { checkRights, left, stream } = request.asked
    const besides = beside?.()
    const taking: Promise<Taken>[] = []
    plans.forEach((plan, queue) => {
      for (const take of plan) taking.push(this.#acquire(request, queue, take))
    })
    const isMaking = stream !== undefined && taking.length > 0
    if (isMaking) this.unsent.making(queues, stream, 1)
    try {
      if (besides !== undefined) await besides
      const taken = taking.length === 1 ? [await taking[0]!] : await Promise.all(taking)
      checkRights()
      const now = this.#broker.clock.monotonic()
      const all = queues.map((): DeliveredJob[] => [])
      // Another leader may have taken so long that these locks would end before their worker renews them.
      for (const { queue, jobs, staleAt, giveBack } of taken)
        if (!left.aborted && now < staleAt)
          all[queue] = all[queue]!.length === 0 ? jobs : all[queue]!.concat(jobs)
        else if (jobs.length > 0) giveBack()
      return all
    } catch (error) {
      for (const { giveBack } of await Promise.all(taking)) giveBack()
      throw error
    } finally {
      if (isMaking) this.unsent.making(queues, stream, -1)
    }
  }

  #acquire(running: Running, queue: number, plan: LeaderPlan): Promise<Taken> {
    const { clusterView, clock, peerClient } = this.#broker
    const { group, topicId } = running.queues[queue]!
    const { worker, request, lockMs } = running.asked
    const { brokerId, max, isRedelivery, partitions, suspects, isEarly = false } = plan
    const call = `${clusterView.incarnationId.slice(0, 8)}${(this.#calls++).toString(36)}`
    const giveBack = (): void => void this.#leaders.giveBack({ group, topicId, worker, call }, partitions)
    const askedAt = clock.monotonic()
    const ageMs = Math.floor(askedAt - running.began)
    const asked = {
      group,
      topicId,
      worker,
      request,
      call,
      lockMs,
      max,
      isRedelivery,
      partitions,
      ageMs,
      suspects,
      isEarly,
    }
    const acquiring: Promise<ResponseIn<typeof messages.acquireJobs> | Unknown> =
      brokerId === clusterView.brokerId
        ? this.#here.acquire(asked)
        : peerClient.askOnce(brokerId, messages.acquireJobs, asked)
    return acquiring.then(response => {
      // The leader may have locked jobs of which nobody will hear.
      const isUnknown = response === UNKNOWN || response.isDoubtful
      if (isUnknown) giveBack()
      const jobs = isUnknown ? [] : (response.jobs as DeliveredJob[])
      return { queue, jobs, giveBack, staleAt: askedAt + handOutMs(jobs[0]?.lockMs ?? 0) }
    })
  }
}

/** Returns an equal part of the available jobs, if other workers wait at this node. So a burst is dealt among them. */
function partOf(offers: readonly (readonly PartitionOffer[])[], lines: readonly WaitingLine[]): number {
  if (lines.length > 1 || lines[0]!.waiting === 0) return Number.POSITIVE_INFINITY
  // A repeat gets all that it has got before.
  if (offers[0]!.some(({ hasRedelivery }) => hasRedelivery)) return Number.POSITIVE_INFINITY
  const available = offers[0]!.reduce((sum, offer) => sum + offer.available + (offer.early ?? 0), 0)
  return Math.max(1, Math.ceil(available / (1 + lines[0]!.waiting)))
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
    `no partition of the queue ${group} is served now: its leaders or its coordinator are missing. Try again; ${commandLine('explain queue', [group])} says more`,
  )
}
