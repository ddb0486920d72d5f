import type { Caller } from 'dmq-wire/security/caller'
import { anonymousAt, userNameOf } from 'dmq-wire/security/caller'
import { Histogram, LATENCY_BOUNDS_MS } from '../../shared/base/histogram.ts'
import { Loan } from '../../shared/base/memory-pool.ts'
import type { ClosingReason } from '../../shared/io/closing.ts'
import type { Client, Response } from '../../shared/io/request-client.ts'
import type { AnyApi, Api } from '../../shared/protocol/kafka/apis/api.ts'
import { apiVersions } from '../../shared/protocol/kafka/apis/api-versions.ts'
import { PRODUCE_SERVED_FROM, produce } from '../../shared/protocol/kafka/apis/produce.ts'
import { saslAuthenticate } from '../../shared/protocol/kafka/apis/sasl.ts'
import { shareFetch } from '../../shared/protocol/kafka/apis/share-groups.ts'
import { BoundedReader } from '../../shared/protocol/kafka/bounded-reader.ts'
import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import {
  encodeResponse,
  type RequestHeader,
  readRequest,
  readRequestHeader,
} from '../../shared/protocol/kafka/headers.ts'
import { MalformedMessage } from '../../shared/protocol/kafka/wire-reader.ts'
import type { Access } from '../../shared/security/access.ts'
import { auditChanges, mayChange } from './audited-changes.ts'
import {
  type Answer,
  CLOSE,
  type KafkaCall,
  type KafkaContext,
  type KafkaHandler,
  NO_RESPONSE,
} from './handler.ts'
import type { LoginOptions, LoginParts } from './login/login.ts'
import { Login } from './login/login.ts'
import { answerBare } from './login/sasl.ts'
import { handleFetch } from './records/fetch.ts'
import { ALL, Outcomes } from './records/outcomes.ts'
import { handleProduce } from './records/produce.ts'
import { answerOf, type Produced, takeOwnBatch } from './records/take-batch.ts'
import { LISTED, rowOf, SERVED } from './served-apis.ts'
import { Throttle, type Usage } from './throttle.ts'

/** Longer client ids are cut to this many characters, because each id takes memory for a while. */
const CLIENT_ID_CHARACTERS = 255

export const SERVED_APIS: readonly Api[] = SERVED.map(({ api }) => api)
/** Those, and the APIs that are only refused. */
export const LISTED_APIS: readonly Api[] = LISTED.map(({ api }) => api)

/** A request as it came, with its API and its client. */
export type SeenRequest = KafkaCall & { readonly api: string; readonly body: object }

/**
 * Stands between clients and handlers, and may hold up or change a request, its answer, or both. `answer` does the work, for this request or
 * another one of the same API and version.
 */
export type KafkaGate = (
  request: SeenRequest,
  answer: (body: object) => Promise<Answer<object>>,
) => Promise<Answer<object>>

export type OwnBatch = {
  readonly caller: Caller
  readonly topic: string
  readonly partition: number
  readonly batch: Buffer
  readonly timeoutMs: number
}

export type Appended = { readonly produced: Produced; readonly throttleTimeMs: number }

/** Requests of Kafka's protocol, each answered by its handler. */
export class KafkaApi {
  /** Milliseconds from a request to its answer, by the name of the API. */
  readonly latencies = new Map(SERVED.map(({ api }) => [api.name, new Histogram(LATENCY_BOUNDS_MS)]))
  readonly #context: KafkaContext
  readonly #onBug: (error: unknown, name: string) => void
  readonly #gate: KafkaGate | undefined
  readonly #handlers = new Map(LISTED.map(one => [one.api.key, one]))
  readonly #throttle = new Throttle()

  readonly #logins = new WeakMap<Client, Login>()
  readonly #contexts = new WeakMap<Access, KafkaContext>()
  readonly #loginParts: LoginParts
  readonly #unauthenticated: Access

  constructor(
    context: KafkaContext,
    onBug: (error: unknown, name: string) => void,
    gate?: KafkaGate,
    login: LoginOptions = { mechanisms: new Map(), lifetimeMs: 0 },
  ) {
    const { security, broker } = context
    this.#context = context
    this.#onBug = onBug
    this.#gate = gate
    this.#loginParts = { ...login, security, clock: broker.clock }
    this.#unauthenticated = security.accessOf(anonymousAt({ listener: '', address: '', isEncrypted: false }))
  }

  /** `passedOn`: the caller for which another node sends the requests of this client. */
  loginOf(client: Client, passedOn?: Caller): Login {
    const known = this.#logins.get(client)
    if (known !== undefined) return known
    const login = new Login(client, this.#loginParts, passedOn)
    this.#logins.set(client, login)
    return login
  }

  /** Never rejects. A request that cannot be answered closes the connection, as with Kafka. */
  async answer(
    request: Buffer,
    client: Client,
    tookEffect: () => void = () => {},
    loan = new Loan(),
  ): Promise<Response> {
    const { clock } = this.#context.broker
    const began = clock.monotonic()
    let name = 'a request'
    let clientId: string | null = null
    const close = (reason: ClosingReason, text: string): Response => {
      client.explain?.({
        reason,
        text: clientId === null ? text : `client ${clientId.slice(0, CLIENT_ID_CHARACTERS)}: ${text}`,
      })
      return CLOSE
    }

    try {
      const login = this.loginOf(client)
      if (login.awaitsBareMessage) return await answerBare(login, request)
      const reader = new BoundedReader(request)
      const header = readRequestHeader(reader)
      const found = this.#handlers.get(header.key)
      clientId = header.clientId
      // Users and rights are known once this node serves.
      const served = header.key === apiVersions.key ? null : this.#context.broker.served()
      if (served !== null) await served
      const working = served === null ? began : clock.monotonic()
      const refusal = login.refusal(header.key)
      if (refusal !== null) return close('login', refusal)
      if (found === undefined)
        return close(
          'unknown_api',
          `it sent a request with the API key ${header.key}, which is not served. See docs/reference/kafka-compatibility.md`,
        )
      name = `${found.api.name} ${header.version}`
      const min = found.api === handleProduce.api ? PRODUCE_SERVED_FROM : found.api.versions.min
      if (header.key !== apiVersions.key && (header.version < min || header.version > found.api.versions.max))
        return close(
          'unknown_version',
          `it sent ${name}; versions ${min} to ${found.api.versions.max} are served. Upgrade the client, or let it ask for the versions`,
        )

      const access = (header.key === apiVersions.key ? login.access : login.use()) ?? this.#unauthenticated
      const { version } = header
      const handled =
        version < found.api.versions.min || version > found.api.versions.max
          ? TOO_NEW
          : this.#handle(
              found,
              { version, clientId, client, login, access, tookEffect, loan },
              readRequest(reader, found.api, version),
            )
      const beganMs = clock.monotonic() - working
      const content = await handled

      const encoding = clock.monotonic()
      const response = encoded(found.api, header, content)
      const end = clock.monotonic()

      this.latencies.get(found.api.name)?.observe(end - began)
      const usage = usageOf(found.api, request, response, beganMs + end - encoding)
      const throttleTimeMs = this.countUsage(usage, access.caller, clientId)
      if (throttleTimeMs > 0) client.hold(throttleTimeMs)
      // The oldest form of an answer has no field for the throttle time.
      if (throttleTimeMs === 0 || !content || content === TOO_NEW) return response
      return encoded(found.api, header, { ...content, throttleTimeMs })
    } catch (error) {
      if (error instanceof MalformedMessage)
        return close(
          'malformed',
          `${name} is malformed, or past a limit of docs/reference/limits.md: ${error.message}`,
        )
      this.#onBug(error, name)
      return close('internal', `${name} has met a bug of DMQ. The error is logged before this line`)
    }
  }

  /** True: a test looks at requests, so this node's own batches must come as requests too. */
  get hasGate(): boolean {
    return this.#gate !== undefined
  }

  /** Appends one batch of a caller at this node, with `acks=all`. It counts as a Produce request in metrics and quotas. Null: a bug. */
  async appendHere({
    caller,
    topic,
    partition: index,
    batch,
    timeoutMs,
  }: OwnBatch): Promise<Appended | null> {
    const context = this.#context
    const { broker } = context
    const began = broker.clock.monotonic()
    const waiting = broker.served() ?? broker.capacity()
    if (waiting !== null) await waiting
    const working = waiting === null ? began : broker.clock.monotonic()
    try {
      const outcomes = new Outcomes(ALL)
      // The leader writes into a batch, and its sender may have to repeat it.
      const taking = takeOwnBatch(context, caller, topic, { index, records: Buffer.from(batch) }, outcomes)
      const usage = {
        request_percentage: (broker.clock.monotonic() - working) / 10,
        producer_byte_rate: batch.length,
      }
      const taken = taking instanceof Promise ? await taking : taking
      await outcomes.known(broker.timeouts, timeoutMs)
      this.latencies.get(produce.name)!.observe(broker.clock.monotonic() - began)
      return { produced: answerOf(taken), throttleTimeMs: this.countUsage(usage, caller, null) }
    } catch (error) {
      this.#onBug(error, produce.name)
      return null
    }
  }

  /** Counts against quotas. Returns for how many milliseconds the client is to be held; 0: it is within them. */
  countUsage(usage: Usage, caller: Caller, clientId: string | null): number {
    const { clusterView, clock } = this.#context.broker
    const { quotas } = clusterView.image.cluster
    if (quotas === undefined) return 0
    return this.#throttle.count(
      usage,
      {
        user: userNameOf(caller.principal) ?? caller.principal,
        clientId: clientId?.slice(0, CLIENT_ID_CHARACTERS) ?? '',
      },
      quotas,
      clock.monotonic(),
    )
  }

  #handle(
    { api, answer }: KafkaHandler,
    call: KafkaCall,
    request: object,
  ): Answer<object> | Promise<Answer<object>> {
    const context = this.#contextFor(call.access)
    // A gate keeps what it sees, and must not see passwords.
    const isSecret = api.key === saslAuthenticate.key
    const answering =
      this.#gate === undefined
        ? answer(context, request as never, call)
        : this.#gate({ ...call, api: api.name, body: isSecret ? {} : request }, async body =>
            answer(context, (isSecret ? request : body) as never, call),
          )
    const { audit } = context.security
    if (!mayChange(api) || !call.access.isOfConnection || !audit.isOn) return answering
    return Promise.resolve(answering).then(response => {
      if (response) auditChanges(audit, call.access, api, request, response)
      return response
    })
  }

  /** Returns the context in which changes go to the controller in the name of a caller. */
  #contextFor(access: Access): KafkaContext {
    const known = this.#contexts.get(access)
    if (known !== undefined) return known
    const change: KafkaContext['controller']['change'] = (request, timeoutMs) =>
      this.#context.controller.change({ ...request, caller: access.caller }, timeoutMs)
    const context = { ...this.#context, controller: { change } }
    this.#contexts.set(access, context)
    return context
  }
}

/** Produce is the only request that may begin while earlier ones of its connection wait for their syncs. Its handler keeps nothing of it. */
export function isProduce(request: Buffer): boolean {
  return request.length >= 2 && request.readInt16BE() === handleProduce.api.key
}

/** Usage of one request, in the units of quotas. */
function usageOf({ key }: AnyApi, request: Buffer, response: Response, busyMs: number): Usage {
  // Percent of one second.
  const request_percentage = busyMs / 10
  if (key === handleProduce.api.key) return { request_percentage, producer_byte_rate: request.length }
  if (key !== handleFetch.api.key && key !== shareFetch.key) return { request_percentage }
  const consumer_byte_rate = response?.reduce((sum, piece) => sum + piece.length, 0) ?? 0
  return { request_percentage, consumer_byte_rate }
}

/** Answers a version of ApiVersions that is not supported: in the oldest form, with the versions that are. The client asks again. */
const TOO_NEW = { errorCode: KAFKA_ERRORS.UNSUPPORTED_VERSION, apiKeys: [rowOf(apiVersions)] }

function encoded(api: AnyApi, { version, correlationId }: RequestHeader, content: Answer<object>): Response {
  if (content === NO_RESPONSE || content === CLOSE) return content
  return encodeResponse(api, content === TOO_NEW ? 0 : version, content as never, correlationId)
}
