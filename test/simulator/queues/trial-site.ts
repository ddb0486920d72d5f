// A trial is a trouble of a real week, on topics of its own in a cluster that is otherwise healthy. Under random faults nothing has a
// deadline, so only here can it be judged that the trouble stays where it is.

import type { Header } from '../../../src/shared/protocol/kafka/records.ts'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { KafkaClient, type Place } from '../clients/kafka-client.ts'
import { Truth } from '../copies/truth.ts'
import { violated } from '../invariants/violation.ts'
import type { Config } from './create-queue.ts'
import { write } from './senders.ts'

/** Enough for a failover of the coordinator, many times over. */
export const STEP_MS = 30_000

type Answer<Body> = { readonly status: number; readonly body: Body }

/** The steps of which trials consist. Each has a deadline. */
export class TrialSite {
  readonly run: BrokerRun
  readonly chance: Chance
  readonly truth: Truth
  readonly #topics: string[] = []
  readonly #producer: KafkaClient

  constructor(run: BrokerRun, chance: Chance) {
    this.run = run
    this.chance = chance
    this.truth = new Truth(run)
    this.#producer = this.newClient()
  }

  newClient(): KafkaClient {
    const { world, trace } = this.run
    return new KafkaClient({ id: 0, world, trace, chance: this.chance.fork() })
  }

  /** With `turn`, the trials come one after the other, and not by chance. */
  choose<Trial>(trials: readonly Trial[], turn: number | null): Trial {
    return turn === null ? this.chance.pick(trials) : trials[turn % trials.length]!
  }

  async createTopic(
    topicName: string,
    numPartitions: number,
    replicationFactor: number,
    config: Config = {},
  ) {
    this.#topics.push(topicName)
    const body = { topicName, numPartitions, replicationFactor, config }
    await this.change('POST', '/topics', body, () => this.run.operator.image?.topic(topicName) !== undefined)
  }

  async deleteTopics(): Promise<void> {
    for (const name of this.#topics)
      await this.change(
        'DELETE',
        `/topics/${name}?force=true`,
        undefined,
        () => this.run.operator.image !== null && !this.run.operator.image.topic(name),
      )
  }

  change(method: string, path: string, body: object | undefined, isDone: () => boolean): Promise<void> {
    return this.until(`${method} ${path}`, async () => {
      await this.run.operator.ask(method, path, body)
      return isDone()
    })
  }

  send(place: Place, values: readonly string[], key?: string, headers: Header[] = []): Promise<void> {
    const records = values.map(value => ({
      key: key === undefined ? null : Buffer.from(key),
      value: Buffer.from(value),
      headers,
    }))
    return this.until(`a write to ${place.topic}`, () => write(this.#producer, place, records))
  }

  /** Asks any storage node that runs. */
  async post<Body>(path: string, body: object, headers: Config = {}): Promise<Answer<Body>> {
    const { world, records } = this.run
    const request = { method: 'POST', path: `/api/v1/storage/${path}`, body: JSON.stringify(body), headers }
    const { id } = this.chance.pick(world.machines.filter(({ process }) => process !== null))
    return ((await records.ask(id, request, STEP_MS / 2)) ?? { status: 0, body: {} }) as Answer<Body>
  }

  async until(
    what: string | (() => string),
    isDone: () => Promise<boolean>,
    invariant = 'Q7',
    ms = STEP_MS,
  ): Promise<void> {
    const { timeline } = this.run
    for (const end = timeline.now + ms; !(await isDone()); await this.run.sleep(20))
      if (timeline.now > end)
        violated(invariant, `not within ${ms} ms: ${typeof what === 'string' ? what : what()}`)
  }
}
