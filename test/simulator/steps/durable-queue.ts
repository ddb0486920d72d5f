import { DELAY_MS_MAX } from 'dmq-wire/base/due-time'
import type { Change } from 'dmq-wire/rest/job-change-schemas'
import type { AcknowledgeBody, ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { Batch } from '../../../packages/dmq-queue/src/batch.ts'
import type { BatchJob, Job } from '../../../packages/dmq-queue/src/types.ts'
import { violated } from '../invariants/violation.ts'
import type { Client } from '../queues/queue-calls.ts'
import { type Missing, QueueLayer } from '../queues/queue-layer.ts'

const QUEUE = 'durable'
const OUTPUT = 'published'
/** The signals for the first name their jobs, and those for the others their keys. */
const KEYS = ['a', 'b', 'c']
const UNFINISHED_MAX = 4
const STEPS = ['first', 'second']

/** `steps`: the results that the queue has confirmed. `completions`: the runs that have asked to complete. */
type Sent = { readonly key: string; readonly steps: Map<string, string>; readonly completions: Set<string> }
type Wait = { readonly name: string; readonly delayMs: number; readonly signal?: string }
/** One run of a job. `confirmed`: the steps that were stored before its worker asked for it. */
type Run = {
  readonly name: string
  readonly received: ReceivedJob
  readonly confirmed: ReadonlyMap<string, string>
  hasFailed?: true
}

const idOf = (index: number): string => `${QUEUE}${index}`
const indexOf = (id: string): number => Number.parseInt(id.slice(QUEUE.length), 10)

/** A queue with order by key, whose jobs store steps, sleep, wait for one signal each, and publish one event. Its workers take batches. */
export class DurableQueue extends QueueLayer {
  readonly #jobs: Sent[] = []
  #runs = 0

  protected configs(): Record<string, Record<string, string>> {
    // No job dies of locks that have never reached a worker.
    return { [QUEUE]: { 'dmq.share.order': 'key', 'share.delivery.count.limit': '100' } }
  }

  override async prepare(): Promise<void> {
    const { run } = this
    await run.createTopic(OUTPUT, 2)
    run.records.spared = new Set([...run.records.spared, OUTPUT])
    await super.prepare()
  }

  protected begin(): void {
    for (const key of KEYS) this.loop('sending', 200, client => this.#send(key, client))
    for (let i = 0; i < 2; i++) this.loop('working', 10, client => this.#work(client))
  }

  /** The signal comes before its job, or at any time after it. */
  async #send(key: string, client: Client): Promise<void> {
    const unfinished = this.#jobs.filter(job => job.key === key && job.completions.size === 0)
    if (unfinished.length >= UNFINISHED_MAX) return
    const id = idOf(this.#jobs.push({ key, steps: new Map(), completions: new Set() }) - 1)
    const changes: Change[] = [
      { add: { id, key, value: id } },
      { signal: { ...(key === KEYS[0] ? { id } : { key }), name: 'go', value: id } },
    ]
    for (const change of this.chance.happens(0.3) ? changes.reverse() : changes) {
      const [result] = await this.calls.change(QUEUE, client, [change])
      if (result!.error !== undefined) violated('Q34', `${JSON.stringify([change, result])} is refused`)
      await this.sleep(this.chance.exponential(200))
    }
  }

  async #work(client: Client): Promise<void> {
    const confirmed = this.#jobs.map(({ steps }) => new Map(steps))
    const asked = { worker: client.id, max: 3, waitMs: 1_000, requestId: this.chance.uuid() }
    const { records } = await this.calls.ask<{ records: ReceivedJob[] }>(QUEUE, 'receive', asked)
    if (records.length === 0) return
    if (new Set(records.map(({ key }) => key)).size < records.length)
      violated('Q36', `a batch has two jobs of one key: ${records.map(({ value }) => value)}`)
    const runs = records.map(received => ({
      name: `${received.value}/${this.#runs++}`,
      received,
      confirmed: confirmed[indexOf(`${received.value}`)] ?? new Map(),
    }))
    const batch = new Batch<Run>(runs, jobs => this.#handle(client, jobs))
    const outcomes = await Promise.allSettled(
      runs.map(run => batch.join(run, { value: run } as unknown as Job<Run>)),
    )
    await this.calls.ask(QUEUE, 'acknowledge', this.#acknowledgementOf(runs, outcomes))
  }

  async #handle(client: Client, jobs: readonly BatchJob<Run>[]): Promise<void> {
    try {
      for (const job of jobs) {
        const run = job.value
        if ((await this.#storeSteps(client, run)) && this.chance.happens(0.85)) job.succeed(this.#waitOf(run))
        else {
          run.hasFailed = true
          job.fail(new Error('it fails'))
          this.run.coverage.add('jobsFailedInBatches')
        }
      }
    } catch (error) {
      // The batch would take it for a failure of its jobs.
      this.run.witness.fail(error as Error)
    }
  }

  /** False: its lock is lost. */
  async #storeSteps(client: Client, { name: result, received, confirmed }: Run): Promise<boolean> {
    const { status, steps = [] } = received
    for (const name of STEPS) {
      const stored = steps.find(step => step.name === name)
      if (confirmed.has(name) && stored?.result !== confirmed.get(name))
        violated(
          'Q33',
          `${result} gets ${stored?.result} for the step ${name}, which ${confirmed.get(name)} has stored`,
        )
      if (stored !== undefined) {
        this.run.coverage.add('storedStepsSkipped')
        continue
      }
      const step = { id: status.id, lock: status.lock!, name, result }
      const [answer] = await this.calls.change(QUEUE, client, [{ step }])
      if (answer!.error !== undefined) return false
      this.#jobs[indexOf(result)]!.steps.getOrInsert(name, result)
    }
    return true
  }

  /** Undefined: all its waits are over. */
  #waitOf({ received: { value: id, steps = [] } }: Run): Wait | undefined {
    if (indexOf(`${id}`) % 2 === 0 && !steps.some(({ name }) => name === 'nap'))
      return { name: 'nap', delayMs: 300 }
    const signal = steps.find(({ name }) => name === 'go')
    if (signal === undefined) return { name: 'go', signal: 'go', delayMs: DELAY_MS_MAX }
    if (signal.result !== id) violated('Q34', `${id} has got the signal for ${signal.result}`)
    this.run.coverage.add('signalsTaken')
    return undefined
  }

  #acknowledgementOf(
    runs: readonly Run[],
    outcomes: readonly PromiseSettledResult<unknown>[],
  ): AcknowledgeBody {
    const body: Required<Pick<AcknowledgeBody, 'complete' | 'release' | 'wait'>> = {
      complete: [],
      release: [],
      wait: [],
    }
    for (const [i, { name, received, hasFailed }] of runs.entries()) {
      const { receipt } = received
      const outcome = outcomes[i]!
      const { key, completions } = this.#jobs[indexOf(name)]!
      if (outcome.status === 'rejected') body.release.push({ receipt })
      else if (hasFailed) violated('Q36', `${name} has failed, and its batch lets it go on`)
      else if (outcome.value !== undefined) body.wait.push({ receipt, ...(outcome.value as Wait) })
      else {
        completions.add(name)
        body.complete.push({ receipt, events: [{ topic: OUTPUT, key, value: name }] })
      }
    }
    return body
  }

  /** Checks the events, and returns the indexes of their jobs. */
  #published(): Set<number> {
    const indexes = new Set<number>()
    const lastOfKey = new Map<string, number>()
    for (const { record } of this.truth.placesOf(OUTPUT).flatMap(place => this.truth.committed(place))) {
      // The marker with which a leader fences a batch in doubt.
      if (record.ends !== undefined) continue
      const index = indexOf(record.value)
      const { key, completions } = this.#jobs[index]!
      if (!completions.has(record.value))
        violated('Q35', `${record.value} has not completed, and has an event`)
      if (indexes.has(index)) violated('Q35', `${idOf(index)} has two events`)
      if (index < (lastOfKey.get(key) ?? 0))
        violated('Q35', `the event of ${idOf(index)} follows a later one of its key`)
      indexes.add(index)
      lastOfKey.set(key, index)
    }
    return indexes
  }

  protected drain(): Promise<void> {
    return this.untilNothingIsMissing(async (): Promise<Missing | null> => {
      const published = this.#published()
      const index = this.#jobs.findIndex((_, i) => !published.has(i))
      if (index < 0) return null
      return this.#jobs[index]!.completions.size === 0
        ? ['Q34', `${idOf(index)} has not got past its waits`]
        : ['Q35', `${idOf(index)} has no event`]
    })
  }

  protected override async atRest(): Promise<void> {
    if (this.#published().size > 0) this.run.coverage.add('eventsPublished')
  }
}
