import { inspect } from 'node:util'
import type { Api } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import type { Chance } from '../../harness/chance.ts'
import { until } from '../../harness/until.ts'
import { CLOSED, codesIn, exchange, SILENT, sent } from './exchange.ts'
import { damaged, frameOf } from './frames.ts'
import { ASSIGNMENT, hostileRequest, type Identity } from './requests.ts'
import { HOSTILE_TEXTS } from './values.ts'

/** APIs whose requests may rightly wait for long, or get no answer. The fuzzer hangs up on them. */
const WAITING = ['Produce', 'Fetch', 'ShareFetch', 'JoinGroup', 'SyncGroup', 'DeleteRecords']
const WAIT_MS = 200
/** The fields of an identity, by the API that gives it out. */
const IDENTITIES: Readonly<Record<string, readonly string[]>> = {
  JoinGroup: ['groupId', 'memberId', 'generationId', 'groupInstanceId'],
  ConsumerGroupHeartbeat: ['groupId', 'memberId', 'memberEpoch', 'instanceId'],
  InitProducerId: ['transactionalId', 'producerId', 'producerEpoch'],
}

/** Sends hostile requests to one node. */
export class Fuzzer {
  /** Requests that got a wrong answer, or none. */
  readonly faults: string[] = []
  /** Names of the APIs that have answered a request without any error. */
  readonly served = new Set<string>()
  readonly #port: number
  readonly #topicIds: readonly string[]
  #identity: Identity = {}

  constructor(port: number, topicIds: readonly string[]) {
    this.#port = port
    this.#topicIds = topicIds
  }

  /** Joins a new group and becomes a new transactional producer, so that the next requests come from somebody whom the node knows. */
  async enrol(chance: Chance): Promise<void> {
    const protocols = [{ name: 'range', metadata: ASSIGNMENT }]
    const member = { sessionTimeoutMs: 6_000, rebalanceTimeoutMs: 10, protocolType: 'consumer', protocols }
    await this.#enrolBy('JoinGroup', () => ({ ...member, groupId: chance.uuid() }))
    await this.#enrolBy('InitProducerId', () => ({
      transactionalId: chance.uuid(),
      transactionTimeoutMs: 60_000,
    }))
  }

  /** Draws names until this node is the coordinator of one. */
  async #enrolBy(name: string, draw: () => Identity): Promise<void> {
    await until(`${name} is accepted`, async () => {
      const request = draw()
      const asked = sent(name, 1, request)
      const answer = await exchange(this.#port, asked)
      if (answer.errorCode !== KAFKA_ERRORS.NONE) return false

      this.#learn(asked.api, { ...request, ...answer })
      return true
    })
  }

  async send(chance: Chance, api: Api, version: number): Promise<void> {
    const identity = chance.happens(api.name in IDENTITIES ? 0.4 : 0.7) ? this.#identity : {}
    const request = hostileRequest(chance, api, version, { identity, topicIds: this.#topicIds })
    const whole = frameOf(api, version, request, chance.happens(0.1) ? chance.pick(HOSTILE_TEXTS) : 'hostile')
    const frame = chance.happens(0.2) ? damaged(chance, whole) : whole

    const mayWait = WAITING.includes(api.name)
    const answer = await exchange(this.#port, { api, version, frame }, mayWait ? WAIT_MS : undefined)
    if (answer === CLOSED || (answer === SILENT && mayWait)) return

    const codes = codesIn(answer)
    if (answer === SILENT || codes.includes(KAFKA_ERRORS.UNKNOWN_SERVER_ERROR))
      this.faults.push(`${api.name} ${version}: ${shown({ answer, request, isDamaged: frame !== whole })}`)
    else if (codes.every(code => code === KAFKA_ERRORS.NONE)) this.#learn(api, { ...request, ...answer })
  }

  #learn({ name }: Api, said: Identity): void {
    this.served.add(name)

    const fields = (IDENTITIES[name] ?? []).map(field => [field, said[field] ?? null])
    const all = Object.entries({ ...this.#identity, ...Object.fromEntries(fields) })
    this.#identity = Object.fromEntries(
      all.filter(([field, value]) => value !== null || /nstanceId$/.test(field)),
    )
  }
}

function shown(value: object): string {
  return inspect(value, {
    depth: null,
    maxStringLength: 100,
    maxArrayLength: 6,
    breakLength: Number.POSITIVE_INFINITY,
    compact: true,
  })
}
