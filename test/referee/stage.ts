import { randomBytes } from 'node:crypto'
import type { AnyApi, RequestOf, ResponseOf } from '../../src/shared/protocol/kafka/apis/api.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { until } from '../../src/testing/until.ts'
import {
  createTopics,
  describeTransactions,
  fetch,
  findCoordinator,
  GROUP,
  metadata,
  TRANSACTION,
} from '../harness/kafka/apis.ts'
import type { RawClient } from '../harness/kafka/raw-client.ts'
import type { Topic } from '../harness/kafka/requests.ts'
import { FieldReader, type Fields } from './fields.ts'
import { readOn } from './read-on.ts'
import { ADMIN, usersFor } from './rights.ts'
import { connectTo, type System } from './systems.ts'

/** A request. Fields that are left out have their defaults. */
export type Given<T> = T extends Buffer
  ? T
  : T extends readonly (infer Item)[]
    ? readonly Given<Item>[]
    : T extends object
      ? { [K in keyof T]?: Given<T[K]> }
      : T

/** What a cluster has answered to one request of a case. `by`: a user that lacks a right for it. */
export type Step = { readonly name: string; readonly by?: string; readonly fields: Fields }
const TIMEOUT_MS = 30_000
const CLOSED = { connection: 'closed' }
/** APIs whose changes reach the brokers after their answers. */
const CHANGING = /^(Create|DeleteTopics|DeleteAcls|Alter|Incremental|Elect|Update|Unregister)/
/** Errors that say nothing but "later". */
const NOT_YET: readonly number[] = [
  KAFKA_ERRORS.COORDINATOR_LOAD_IN_PROGRESS,
  KAFKA_ERRORS.COORDINATOR_NOT_AVAILABLE,
  KAFKA_ERRORS.CONCURRENT_TRANSACTIONS,
]

/** Returns the beginning of the names of one case. */
export const newPrefix = (): string => `r${randomBytes(4).toString('hex')}-`

/** One case on one cluster: it sends the requests, and keeps the answers. */
export class Stage {
  readonly steps: Step[] = []
  readonly #system: System
  readonly #prefix: string
  readonly #reader: FieldReader
  readonly #clients = new Map<string, RawClient>()
  /** The broker that requests go to. */
  broker = 1
  /** Who asks, where there are rights; null: nobody logs in. Undefined: all users that `usersFor` names. */
  user: string | null | undefined

  constructor(system: System, prefix = newPrefix()) {
    this.#system = system
    this.#prefix = prefix
    this.#reader = new FieldReader(prefix)
  }

  /** Returns a name that no other case has. */
  name(name: string): string {
    return `${this.#prefix}${name}`
  }

  isOwn(name: string): boolean {
    return name.startsWith(this.#prefix)
  }

  /** Sends a request, and keeps the answer. Null: the connection was closed. `shown` picks what is to be compared. */
  async ask<A extends AnyApi>(
    what: string,
    api: A,
    version: number,
    request: Given<RequestOf<A>>,
    shown: (answer: ResponseOf<A>) => unknown = answer => answer,
  ): Promise<ResponseOf<A>> {
    const name = `${api.name} ${version}: ${what}`
    const isJudged = this.#system.hasRights && this.user === undefined
    const { least, lesser } = isJudged
      ? usersFor(api.name, request as object)
      : { least: this.user, lesser: [] }
    for (const user of lesser) {
      const refusal = await this.#send(api, version, request, user)
      await this.note(name, refusal === null ? CLOSED : shownOrWhole(refusal, shown), user)
    }
    const answer = await this.#send(api, version, request, least)
    await this.note(name, answer === null ? CLOSED : shown(answer))
    return answer!
  }

  /** Sends a request whose answer is not compared. */
  async prepare<A extends AnyApi>(
    api: A,
    version: number,
    request: Given<RequestOf<A>>,
  ): Promise<ResponseOf<A>> {
    const answer = await this.#send(api, version, request)
    if (answer === null) throw new Error(`${api.name} ${version} has closed the connection`)
    // Ids get their numbers in the order in which they are given out.
    await this.#reader.read(answer)
    return answer
  }

  async note(name: string, value: unknown, by?: string): Promise<void> {
    const repeats = this.steps.filter(
      step => step.by === by && step.name.replace(/ \(\d+\)$/, '') === name,
    ).length
    this.steps.push({
      name: repeats === 0 ? name : `${name} (${repeats + 1})`,
      ...(by === undefined ? {} : { by }),
      fields: await this.#reader.read(value),
    })
  }

  /** Sends a request on a named connection, and does not wait. Returns a function that reads its answer, and keeps it. Call those in order. */
  async begin<A extends AnyApi>(
    what: string,
    api: A,
    version: number,
    request: Given<RequestOf<A>>,
    connection: string,
    shown: (answer: ResponseOf<A>) => unknown = answer => answer,
  ): Promise<() => Promise<ResponseOf<A>>> {
    const client = await this.#client(connection)
    client.send(api, version, request as RequestOf<A>)
    return async () => {
      const answer = await answerOf(client, api, version)
      await this.note(`${api.name} ${version}: ${what}`, answer === null ? CLOSED : shown(answer))
      return answer!
    }
  }

  async #send<A extends AnyApi>(
    api: A,
    version: number,
    request: Given<RequestOf<A>>,
    user: string | null = ADMIN,
  ): Promise<ResponseOf<A> | null> {
    const { answer } = await this.until(`${api.name} is answered`, async () => {
      const client = await this.#client('', user)
      client.send(api, version, request as RequestOf<A>)
      const answer = await answerOf(client, api, version)
      if (answer === null) this.#clients.delete(`${this.broker} ${user} `)
      return saysLater(answer) ? null : { answer }
    })
    if (CHANGING.test(api.name) && !(request as { validateOnly?: boolean }).validateOnly)
      await this.#system.caughtUp()
    const { transactionalId } = request as { transactionalId?: string | null }
    if (api.name === 'EndTxn' && transactionalId) await this.ended(transactionalId)
    if (api.name === 'Fetch' && answer !== null)
      await readOn(request as never, answer as never, next => this.#send(fetch, version, next, user))
    return answer
  }

  async #client(name: string, user: string | null = ADMIN): Promise<RawClient> {
    const key = `${this.broker} ${user} ${name}`
    if (!this.#clients.has(key)) this.#clients.set(key, await connectTo(this.#system, this.broker, user))
    return this.#clients.get(key)!
  }

  /** Ends a connection that {@link begin} has made. */
  hangUp(connection: string): void {
    const key = `${this.broker} ${ADMIN} ${connection}`
    this.#clients.get(key)?.close()
    this.#clients.delete(key)
  }

  until<T>(what: string, attempt: () => Promise<T | null>): Promise<T> {
    return until(attempt, TIMEOUT_MS, () => what)
  }

  /** Waits until a transaction that is ending has its markers. */
  async ended(id: string): Promise<void> {
    await this.until('the transaction has ended', async () => {
      const { transactionStates } = await this.prepare(describeTransactions, 0, { transactionalIds: [id] })
      return transactionStates[0]!.transactionState.startsWith('Prepare') ? null : true
    })
  }

  /** Creates a topic whose partitions lie on `brokers`. Its records stay, and in one segment, however old the times that cases give them. */
  async topic(
    short: string,
    config: Readonly<Record<string, string>> = {},
    partitions = 1,
    brokerIds = [1],
  ): Promise<Topic> {
    const name = this.name(short)
    const configs = Object.entries({ 'retention.ms': '-1', 'segment.ms': '9000000000000000', ...config }).map(
      ([name, value]) => ({
        name,
        value,
      }),
    )
    const assignments = Array.from({ length: partitions }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds,
    }))
    const wanted = { name, numPartitions: -1, replicationFactor: -1, assignments, configs }
    const { errorCode, errorMessage, topicId } = (
      await this.prepare(createTopics, 7, { topics: [wanted], timeoutMs: TIMEOUT_MS })
    ).topics[0]!
    if (errorCode !== KAFKA_ERRORS.NONE) throw new Error(`${name} is not created: ${errorMessage}`)
    return { name, topicId }
  }

  /** Waits until the cluster has all its brokers, and coordinates groups and transactions. */
  async warmUp(): Promise<void> {
    const { length } = this.#system.ports
    await this.until(
      'all brokers are there',
      async () => (await this.prepare(metadata, 1, {})).brokers.length === length || null,
    )
    for (const keyType of [GROUP, TRANSACTION])
      await this.prepare(findCoordinator, 3, { key: 'any', keyType })
    await this.#system.caughtUp()
  }

  close(): void {
    for (const client of this.#clients.values()) client.close()
  }
}

async function answerOf<A extends AnyApi>(
  client: RawClient,
  api: A,
  version: number,
): Promise<ResponseOf<A> | null> {
  const timer = setTimeout(() => client.socket.destroy(new Error('silence')), TIMEOUT_MS)
  try {
    return await client.answer(api, version)
  } catch (error) {
    if (client.socket.errored?.message === 'silence') throw new Error(`${api.name} ${version} has no answer`)
    if ((error as Error).message === 'the connection was closed') return null
    throw error
  } finally {
    clearTimeout(timer)
  }
}

/** A refusal may lack what a case looks for. */
function shownOrWhole<T>(refusal: T, shown: (answer: T) => unknown): unknown {
  try {
    return shown(refusal)
  } catch {
    return refusal
  }
}

function saysLater(value: unknown): boolean {
  if (value === null || typeof value !== 'object' || Buffer.isBuffer(value)) return false
  return NOT_YET.includes((value as { errorCode: number }).errorCode) || Object.values(value).some(saysLater)
}
