import type { Change, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerProcess } from '../brokers/broker-process.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { violated } from '../invariants/violation.ts'

/** The first is shorter than a node's own patience, so that repeats meet requests that are still under way. */
const TIMEOUTS_MS = [1_500, 8_000]
const ONCE_MS = 3_000

export type Client = { readonly id: string; request: number }
export type Pace = { sleep(ms: number): Promise<void>; readonly isAtPeace: boolean }

export function headerOf({ headers }: Pick<ReceivedJob, 'headers'>, name: string): string {
  return `${headers.findLast(one => one.name === name)?.value}`
}

/** Null: there is no answer. */
export function inProcess<T>(
  process: BrokerProcess | null,
  work: (process: BrokerProcess) => Promise<T>,
): Promise<T | null> {
  if (process?.listens !== true) return Promise.resolve(null)
  const { promise, resolve, reject } = Promise.withResolvers<T | null>()
  const forget = process.life.onEnd(() => resolve(null))
  process.life.enter('call', () => work(process).then(resolve, reject))
  return promise.finally(forget)
}

/** Requests about queues, each to any storage node. */
export class QueueCalls {
  readonly #run: BrokerRun
  readonly #chance: Chance
  readonly #pace: Pace

  constructor(run: BrokerRun, chance: Chance, pace: Pace) {
    this.#run = run
    this.#chance = chance
    this.#pace = pace
  }

  async change(queue: string, client: Client, changes: Change[]): Promise<ChangeResult[]> {
    client.request += 1
    return (await this.ask<{ results: ChangeResult[] }>(queue, 'tracked/change', { client, changes })).results
  }

  /** Repeats a request until it is answered. */
  async ask<Body>(queue: string, path: string, asked: object): Promise<Body> {
    const run = this.#run
    const request = {
      method: 'POST',
      path: `/api/v1/storage/queues/${queue}/${path}`,
      body: JSON.stringify(asked),
    }
    for (; ; await this.#pace.sleep(this.#chance.exponential(150))) {
      const { id } = this.#chance.pick(run.world.machines)
      const answer = await run.records.ask(id, request, this.#chance.pick(TIMEOUTS_MS))
      run.trace.note(id, path, () => `${queue} ${request.body} -> ${JSON.stringify(answer)}`)
      // Some responses are lost on their last metres.
      if (answer?.status === 200 && (this.#pace.isAtPeace || !this.#chance.happens(0.05)))
        return answer.body as Body
      if (answer?.status === 500) violated('Q6', `${path} fails: ${JSON.stringify(answer.body)}`)
    }
  }

  /** Null: it is refused, or its outcome is unknown. */
  async askOnce<Body>(method: string, path: string, asked?: object): Promise<Body | null> {
    const run = this.#run
    const request = { method, path: `/api/v1/storage/${path}`, ...(asked && { body: JSON.stringify(asked) }) }
    const { id } = this.#chance.pick(run.world.machines)
    const answer = await run.records.ask(id, request, ONCE_MS)
    run.trace.note(id, path, () => `${request.body} -> ${JSON.stringify(answer)}`)
    if (answer?.status === 500) violated('Q6', `${path} fails: ${JSON.stringify(answer.body)}`)
    return answer !== null && answer.status < 300 ? ((answer.body ?? {}) as Body) : null
  }
}
