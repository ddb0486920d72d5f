import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { ChangedJob } from 'dmq-wire/rest/one-job-schemas'
import { TAKES_DEAD_LETTERS } from '../../../src/shared/metadata/topic-config.ts'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerRun } from '../brokers/run.ts'
import type { JobLogInvariants } from '../invariants/job-log.ts'
import type { StatusInvariants } from '../invariants/statuses.ts'
import { changeAll, redrive } from './bulk-changes.ts'
import type { QueueCalls } from './queue-calls.ts'

export const QUEUE = 'sent'
export const LETTERS = 'dlq.sent'
/** The name and the value of a repeating job. */
export const REPEAT = 'repeating'

const REPEATS = `schedules/${queueLogNameOf(QUEUE)}/repeats`
const PURGES = ['unfinished', 'scheduled', 'available', 'available', 'retrying', 'dead'] as const

/** Gives the queue of sent jobs all commands of an operator, beside its senders and workers. */
export class QueueOperator {
  readonly #run: BrokerRun
  readonly #chance: Chance
  readonly #calls: QueueCalls
  readonly #judge: StatusInvariants
  readonly #log: JobLogInvariants
  readonly #purges: boolean
  #repeats = false

  constructor(
    run: BrokerRun,
    chance: Chance,
    calls: QueueCalls,
    judge: StatusInvariants,
    log: JobLogInvariants,
  ) {
    this.#run = run
    this.#chance = chance
    this.#calls = calls
    this.#judge = judge
    this.#log = log
    this.#purges = chance.happens(0.5)
  }

  async act(): Promise<void> {
    const repeat = { name: REPEAT, overlap: 'skip', every: 1_000, value: REPEAT }
    if (!this.#repeats && (await this.#calls.askOnce('PUT', REPEATS, repeat)) !== null) this.#repeats = true
    const purges = this.#purges && this.#chance.happens(0.4) ? [this.#purge] : []
    await this.#chance.pick([this.#remove, this.#retry, this.#redrive, ...purges]).call(this)
  }

  async stopRepeating(): Promise<void> {
    await this.#calls.askOnce('POST', `${REPEATS}/stop`, { name: REPEAT })
  }

  async admitLetters(admits: boolean): Promise<void> {
    const config = { [TAKES_DEAD_LETTERS]: `${admits}` }
    await this.#run.operator.ask('PATCH', `/topics/${LETTERS}`, { config })
  }

  recentId(): string | undefined {
    const id = `t${this.#judge.jobs.size - this.#chance.between(1, 12)}`
    return this.#judge.jobs.has(id) ? id : undefined
  }

  async #remove(): Promise<void> {
    const id = this.#chance.happens(0.3) ? this.#judge.lastFailed : this.recentId()
    if (id === undefined) return
    this.#judge.removing(id)
    this.#log.changing(id)
    const answer = await this.#calls.askOnce<ChangedJob>('POST', `queues/${QUEUE}/remove`, { id })
    if (answer?.isChanged !== true) return
    this.#judge.removed(id)
    this.#run.coverage.add('jobsRemoved')
  }

  async #retry(): Promise<void> {
    const id = this.#judge.lastFailed ?? this.recentId()
    if (id === undefined) return
    this.#log.changing(id)
    this.#judge.retrying(id)
    const answer = await this.#calls.askOnce<ChangedJob>('POST', `queues/${QUEUE}/retry`, { id })
    if (answer === null) this.#judge.retriedInDoubt(id)
    if (answer?.isChanged === true) this.#run.coverage.add('jobsRetried')
  }

  async #redrive(): Promise<void> {
    this.#log.redriving()
    const { reopened, isWhole } = await redrive(this.#run, QUEUE)
    if (!isWhole) this.#judge.retriedInDoubt()
    if (reopened > 0) this.#run.coverage.add('jobsRedriven')
  }

  /** One without an answer may take effect at any later time. */
  async #purge(): Promise<void> {
    const ended = this.#judge.purging()
    this.#log.purging()
    if (!(await changeAll(this.#calls, QUEUE, 'purge', this.#chance.pick(PURGES)))) return
    ended()
    this.#run.coverage.add('queuesPurged')
  }
}
