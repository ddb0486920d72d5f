import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { KeyInvariants, type KeyPlan } from '../invariants/keys.ts'
import { violated } from '../invariants/violation.ts'
import type { Client } from '../queues/queue-calls.ts'
import { QueueLayer } from '../queues/queue-layer.ts'

const QUEUE = 'fair'
/** It has the roots of some flows, and no workers. */
const ABOVE = 'above'
const PLAN: KeyPlan = {
  keys: ['large', 'a', 'b', 'rated', 'held'],
  rated: 'rated',
  held: 'held',
  intervalMs: 250,
  runningMax: 2,
  jobsMax: 25,
}
const WORKERS = 2
const DRAIN_MS = 180_000

/** A fair queue with limits for each key, and with fewer workers than its senders would need. */
export class FairQueue extends QueueLayer {
  readonly #judge = new KeyInvariants(PLAN)
  #jobs = 0
  #hasRate = false

  protected configs(): Record<string, Record<string, string>> {
    const config = {
      'dmq.share.fair': 'true',
      'dmq.share.max.running.per.key': `${PLAN.runningMax}`,
      'dmq.share.max.jobs.per.key': `${PLAN.jobsMax}`,
    }
    return { [QUEUE]: config, [ABOVE]: {} }
  }

  protected begin(): void {
    for (let i = 0; i < 2; i++) this.loop('sending', 400, client => this.#send(client))
    this.loop('sending', 800, () => this.#operate())
    for (let i = 0; i < WORKERS; i++) this.loop('working', 10, client => this.#work(client))
  }

  #look(): void {
    const before = this.#judge.choices
    const committed = this.truth.committed({ topic: queueLogNameOf(QUEUE), partition: 0 })
    this.#judge.read(committed ?? [], this.run.timeline.now)
    if (this.#judge.choices > before) this.run.coverage.add('fairChoices')
  }

  async #send(client: Client): Promise<void> {
    const { chance } = this
    const key = chance.pick(PLAN.keys.filter(one => this.#hasRate || one !== PLAN.rated))
    const newJob = () => {
      const id = `k${this.#jobs++}`
      return { id, value: id, priority: chance.happens(0.1) ? 0 : 1 }
    }
    const newJobs = (length: number) => Array.from({ length }, newJob)
    const rootQueue = chance.pick([null, null, QUEUE, ABOVE])
    const newFlow = () => {
      const descendants = newJobs(chance.between(0, 10)).map(child => ({ ...child, queue: QUEUE }))
      if (rootQueue === ABOVE)
        for (const { id } of descendants) this.#judge.sendingChild(id, this.run.timeline.now)
      return { ...newJob(), descendants }
    }
    const sent =
      rootQueue === null
        ? newJobs(key === 'large' ? 20 : chance.between(1, 4))
        : Array.from({ length: key === 'large' ? 8 : chance.between(1, 2) }, newFlow)
    const changes = sent.map(job => ({ add: { ...job, key } }))
    const results = await this.calls.change(rootQueue ?? QUEUE, client, changes)
    if (results.some(({ error }) => error?.code === 'KEY_IS_FULL'))
      this.run.coverage.add(rootQueue === ABOVE ? 'keysFullForOtherQueues' : 'keysFull')
  }

  async #operate(): Promise<void> {
    const set = async (body: object): Promise<boolean> =>
      (await this.calls.askOnce('POST', `queues/${QUEUE}/keys`, body)) !== null
    this.#hasRate ||= await set({ key: PLAN.rated, rate: `1/${PLAN.intervalMs}ms` })
    const isPaused = this.chance.happens(0.4)
    if ((await set({ key: PLAN.held, isPaused })) && isPaused) this.run.coverage.add('keysPaused')
  }

  async #work({ id: worker }: Client): Promise<void> {
    const { chance, calls } = this
    const asked = { worker, max: chance.pick([1, 1, 4]), waitMs: 1_000, requestId: chance.uuid() }
    for (const { receipt, key } of (await calls.ask<{ records: ReceivedJob[] }>(QUEUE, 'receive', asked))
      .records) {
      await this.sleep(chance.exponential(this.phase === 'draining' ? 5 : 40))
      if (this.phase === 'draining' || chance.happens(0.8))
        await calls.ask(QUEUE, 'acknowledge', { accept: [receipt] })
      // Otherwise its worker has crashed.
      else if (!chance.happens(0.2)) {
        await calls.ask(QUEUE, 'acknowledge', {
          release: [{ receipt, delayMs: 500, holdsKey: key === PLAN.held }],
        })
        if (key === PLAN.held) this.run.coverage.add('keysHeld')
      }
    }
    this.#look()
  }

  protected async drain(): Promise<void> {
    const { timeline } = this.run
    for (const end = timeline.now + DRAIN_MS; ; await this.sleep(1_000)) {
      // Each time, since a pause may come late.
      await this.calls.ask(QUEUE, 'keys', { key: PLAN.held, isPaused: false })
      this.#look()
      if (this.#judge.unfinished === 0) return
      if (timeline.now > end)
        violated('Q27', `not within ${DRAIN_MS} ms of peace: ${this.#judge.unfinished} jobs are unfinished`)
    }
  }
}
