import { setTimeout as pause } from 'node:timers/promises'
import type { AnyApi, RequestOf, ResponseOf } from '../shared/protocol/kafka/apis/api.ts'
import type { fetch } from '../shared/protocol/kafka/apis/fetch.ts'
import { metadata } from '../shared/protocol/kafka/apis/metadata.ts'
import { produce } from '../shared/protocol/kafka/apis/produce.ts'
import { type Answer, CLOSE } from '../storage-node/kafka-api/handler.ts'
import {
  type KafkaGate,
  type SeenRequest as Request,
  SERVED_APIS,
} from '../storage-node/kafka-api/kafka-api.ts'
import { ERROR_CODES } from './error-codes.ts'
import { Fetches } from './fetches.ts'
import type { ApiName, Failure, KafkaErrorName, SeenRequest } from './types.ts'

const SEEN_MAX = 10_000
const APIS = new Map<string, AnyApi>(SERVED_APIS.map(api => [api.name, api]))

type Fault = {
  /** The fault meets all requests to this broker. Null: it meets those that `failure` names, at any broker. */
  readonly brokerId: number | null
  readonly api: ApiName | null
  readonly failure: Failure
  left: number
  hits: number
  /** Undoes a fault that lies outside of requests, such as a cut. */
  readonly undo?: () => void
}
type Client = Request['client']

/** Sees each request of the cluster's clients, and makes those fail that a test has asked for. */
export class Gate {
  readonly fetches = new Fetches()
  readonly #faults = new Map<number, Fault>()
  /** Client ids, by connection. */
  readonly #clients = new Map<Client, string>()
  /** Last connection of each group member, by member id. */
  readonly #members = new Map<string, Client>()
  #seen: SeenRequest[] = []
  #next = 1

  /** `nameOf` returns the name of a topic that a request names by its id. */
  at(brokerId: number, nameOf: (topicId: string) => string | undefined): KafkaGate {
    return async (request, answer) => {
      const seen = this.#note(request, nameOf)
      const slow = this.#hit(fault => fault.brokerId === brokerId)
      const failure = this.#hit(fault => isMeant(fault, seen))
      if (failure?.drop === 'before') return CLOSE

      const response = await (failure?.error
        ? refuse(request, failure.error, answer)
        : answer(withoutSession(request)))
      const delayMs = (slow?.delayMs ?? 0) + (failure?.delayMs ?? 0)
      if (delayMs > 0) await pause(delayMs)
      return failure?.drop === 'after' ? CLOSE : response
    }
  }

  #note(request: Request, nameOf: (topicId: string) => string | undefined): SeenRequest {
    const { client, clientId, body } = request
    const { memberId } = body as { memberId?: string }
    if (memberId) this.#members.set(memberId, client)
    if (clientId !== null) this.#clients.set(client, clientId)
    if (request.api === 'Fetch') this.#noteFetch(request, nameOf)
    const seen = seenOf(request, nameOf)
    this.#seen.push(seen)
    if (this.#seen.length > SEEN_MAX) this.#seen = this.#seen.slice(-SEEN_MAX / 2)
    return seen
  }

  #noteFetch({ client, clientId, body }: Request, nameOf: (topicId: string) => string | undefined): void {
    for (const { name, topicId, partitions } of (body as RequestOf<typeof fetch>).topics)
      for (const { partition, fetchOffset } of partitions)
        this.fetches.note(
          client,
          clientId,
          { topic: name || (nameOf(topicId) ?? ''), partition },
          fetchOffset,
        )
  }

  #hit(meets: (fault: Fault) => boolean): Failure | undefined {
    const fault = [...this.#faults.values()].find(one => one.left > 0 && meets(one))
    if (fault === undefined) return undefined
    fault.left -= 1
    fault.hits += 1
    return fault.failure
  }

  /** Makes requests go wrong. Returns the number of the fault. */
  fail(api: ApiName, failure: Failure): number {
    if (!APIS.has(api))
      throw new Error(`there is no request ${api}; there are ${[...APIS.keys()].join(', ')}`)
    if (failure.error !== undefined && !Object.hasOwn(ERROR_CODES, failure.error))
      throw new Error(`Kafka has no error ${failure.error}; there are ${Object.keys(ERROR_CODES).join(', ')}`)
    return this.#add({ brokerId: null, api, failure, left: failure.times ?? 1, hits: 0 })
  }

  /** Delays every answer of the broker. Returns the number of the fault. */
  slow(brokerId: number, delayMs: number): number {
    const left = Number.POSITIVE_INFINITY
    return this.#add({ brokerId, api: null, failure: { delayMs }, left, hits: 0 })
  }

  /** Registers something that goes wrong elsewhere. Returns the number of the fault. */
  note(undo: () => void): number {
    return this.#add({ brokerId: null, api: null, failure: {}, left: 0, hits: 0, undo })
  }

  #add(fault: Fault): number {
    this.#faults.set(this.#next, fault)
    return this.#next++
  }

  hits(fault: number): number {
    return this.#faults.get(fault)?.hits ?? 0
  }

  heal(fault: number): void {
    const known = this.#faults.get(fault)
    if (known === undefined) return
    known.left = 0
    known.undo?.()
  }

  seen(api?: ApiName): readonly SeenRequest[] {
    return this.#seen.filter(seen => api === undefined || seen.api === api)
  }

  /** Returns whether a member of a consumer group is connected. */
  hasMember(memberId: string): boolean {
    return this.#members.get(memberId)?.isOpen === true
  }

  /** Waits until no client is connected, or `ms` are over. Returns the client ids of those that still are. */
  async left(ms: number): Promise<readonly string[]> {
    for (const end = performance.now() + ms; this.#connected.length > 0; await pause(1))
      if (performance.now() > end) return this.#connected
    return []
  }

  get #connected(): readonly string[] {
    const open = [...this.#clients].flatMap(([{ isOpen }, clientId]) => (isOpen ? clientId : []))
    return [...new Set(open)]
  }

  reset(): void {
    for (const fault of this.#faults.keys()) this.heal(fault)
    this.#faults.clear()
    this.#seen = []
    this.fetches.clear()
    for (const client of this.#clients.keys()) if (!client.isOpen) this.#clients.delete(client)
    for (const [id, client] of this.#members) if (!client.isOpen) this.#members.delete(id)
  }
}

/** In a fetch session, clients name only the partitions that have moved. Faults and `seen` need all, so no session is opened. */
function withoutSession({ api, body }: Request): object {
  return api === 'Fetch' && (body as RequestOf<typeof fetch>).sessionEpoch === 0
    ? { ...body, sessionEpoch: -1 }
    : body
}

function isMeant({ brokerId, api, failure }: Fault, { api: asked, topics, clientId }: SeenRequest): boolean {
  return (
    brokerId === null &&
    api === asked &&
    (failure.topic === undefined || topics.includes(failure.topic)) &&
    (failure.clientId === undefined || failure.clientId === clientId)
  )
}

async function refuse(
  { api, version, body }: Request,
  name: KafkaErrorName,
  answer: Parameters<KafkaGate>[1],
): Promise<Answer<object>> {
  const error = { errorCode: ERROR_CODES[name], errorMessage: null }
  // A producer that wants no answers learns of errors only by a closed connection.
  if (api === produce.name && (body as RequestOf<typeof produce>).acks === 0) return CLOSE
  if (api !== metadata.name) return APIS.get(api)!.refuse(body as never, error, version)

  // The brokers stay, since clients ask them again. And a request for all topics names none.
  const real = (await answer(body)) as ResponseOf<typeof metadata>
  const all = { ...(body as RequestOf<typeof metadata>), topics: real.topics }
  return { ...real, topics: metadata.refuse(all, error, version).topics }
}

type Named = { readonly name?: string | null; readonly topicName?: string; readonly topicId?: string }

/** Fields in which requests name topics. */
type Naming = {
  readonly topics?: readonly Named[] | null
  readonly topicNames?: readonly string[]
  readonly groups?: readonly (string | { readonly topics?: readonly Named[] | null })[]
}

function seenOf(
  { api, version, clientId, body }: Request,
  nameOf: (topicId: string) => string | undefined,
): SeenRequest {
  const { topics, groups, topicNames = [] } = body as Naming
  const inGroups = (groups ?? []).flatMap(group => (typeof group === 'string' ? [] : (group.topics ?? [])))
  const named = [...(topics ?? []), ...inGroups]
  const names = [
    ...named.flatMap(({ name, topicName, topicId = '' }) => name || topicName || (nameOf(topicId) ?? [])),
    ...topicNames,
  ]
  return { api: api as ApiName, version, clientId, topics: names, time: Date.now() }
}
