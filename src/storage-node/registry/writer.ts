import { Semaphore } from 'dmq-wire/base/semaphore'
import { timeoutOf, within } from '../../shared/io/clock.ts'
import { readOnlyReason, SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { Broker } from '../broker/broker.ts'
import {
  clear,
  type Decision,
  deleteSubject,
  deleteVersion,
  notPermitted,
  type State,
  setConfig,
  setMode,
} from './changes.ts'
import type { Copy, Follower } from './follower.ts'
import { type LeaderLog, outcomeUnknown } from './leader-log.ts'
import { register } from './register.ts'
import { unavailable } from './requests.ts'

const CHANGES = {
  register,
  deleteVersion,
  deleteSubject,
  setConfig,
  setMode,
  clear: (state: State, _: null) => clear(state),
}

export type ChangeName = keyof typeof CHANGES
export type ArgumentOf<Name extends ChangeName> = Parameters<(typeof CHANGES)[Name]>[1]
export type ResultOf<Name extends ChangeName> = Awaited<ReturnType<(typeof CHANGES)[Name]>>['result']
type Change = { readonly name: ChangeName; readonly argument: unknown }

/** Less than the time for which nodes wait for each other. */
const ANSWER_MS = 8_000

/**
 * Carries out the changes of all nodes at the leader of the topic, one at a time. A change is decided on the whole log, and is
 * appended only if the log has not grown since. So no id is given twice, whoever leads.
 */
export class Writer {
  readonly #broker: Broker
  readonly #log: LeaderLog
  readonly #follower: Follower
  readonly #stateOf: (copy: Copy) => State
  readonly #turns = new Semaphore(1)

  constructor(broker: Broker, log: LeaderLog, follower: Follower, stateOf: (copy: Copy) => State) {
    this.#broker = broker
    this.#log = log
    this.#follower = follower
    this.#stateOf = stateOf
    broker.peers.serve(messages.changeSchemas, async change => ({ result: await this.#inTime(change) }))
  }

  async #inTime(change: Change): Promise<unknown> {
    const progress = { isLate: false, isWriting: false }
    const making = this.#turns.run(() => this.#make(change, progress))
    const made = await within(making, timeoutOf(this.#broker.clock, ANSWER_MS), this.#broker.clock, null)
    if (made !== null) return made.result
    progress.isLate = true
    throw progress.isWriting
      ? outcomeUnknown()
      : unavailable('the change was not checked in time, and was not made')
  }

  async #make(
    { name, argument }: Change,
    progress: { isLate: boolean; isWriting: boolean },
  ): Promise<Decision<unknown> | null> {
    if (progress.isLate) return null
    this.#log.led()
    const copy = await this.#follower.catchUp()
    const { offset } = copy
    const decision = await CHANGES[name](this.#stateOf(copy), argument as never)
    if (decision.records.length === 0) return decision

    await this.#log.append(decision.records, offset, () => {
      const topic = this.#broker.clusterView.image.topic(SCHEMAS_TOPIC)
      if (progress.isLate || topic === undefined || topic.id !== copy.topicId)
        throw unavailable('the change was given up')
      const reason = readOnlyReason(topic)
      if (reason !== null) throw notPermitted(reason)
      progress.isWriting = true
    })
    return decision
  }
}
