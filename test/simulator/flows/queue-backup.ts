import type { Chance } from '../../harness/chance.ts'
import type { BrokerMachine } from '../brokers/broker-machine.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { Command, type CommandLine, newUserMachine } from '../copies/command.ts'
import { excused } from '../excuses.ts'
import { violated } from '../invariants/violation.ts'
import type { Pace } from '../queues/queue-calls.ts'

const TIMEOUT_MS = { inTrouble: 3_000, inPeace: 30_000 }
const BETWEEN_MS = 1_500
/** So long after the faults have ended, its moment may lie: most jobs run only then. */
const BUSY_MS = 6_000
const TRIES_IN_PEACE = 20

/** `dmq copy` backs one queue up again and again, until a moment of its own. Later it restores the queue from that. */
export class QueueBackup {
  /** Resolves when the last run has succeeded. */
  readonly taken: Promise<void>
  readonly #run: BrokerRun
  readonly #pace: Pace
  readonly #queue: string
  readonly #machine: BrokerMachine

  constructor(run: BrokerRun, chance: Chance, pace: Pace, queue: string) {
    this.#run = run
    this.#pace = pace
    this.#queue = queue
    this.#machine = newUserMachine(run.timeline, chance.fork())
    this.taken = this.#take(chance).catch(error => run.witness.fail(error))
  }

  async #take(chance: Chance): Promise<void> {
    const { timeline, plan } = this.#run
    const moment = timeline.now + chance.between(0, plan.chaosMs + BUSY_MS)
    for (let triesLeft = TRIES_IN_PEACE; ;) {
      await this.#pace.sleep(chance.exponential(BETWEEN_MS))
      const { isAtPeace } = this.#pace
      const failure = await this.#copy({ kind: 'once', to: 'folder' })
      if (failure === null && timeline.now >= moment) return
      if (failure !== null && isAtPeace && !excused('backup-fails-in-peace', --triesLeft > 0))
        violated('C4', `in peace, the backup of ${this.#queue} fails: ${failure}`)
    }
  }

  async deleteQueue(): Promise<void> {
    const { operator } = this.#run
    const isGone = async (): Promise<boolean> =>
      (await operator.ask('DELETE', `/queues/${this.#queue}`))?.status === 404
    while (!(await isGone())) await this.#pace.sleep(BETWEEN_MS)
  }

  async restore(): Promise<void> {
    const failure = await this.#copy({ kind: 'finish', from: 'folder', to: 'cluster' })
    if (failure !== null) violated('C4', `in peace, the restore of ${this.#queue} fails: ${failure}`)
  }

  async #copy(line: Pick<CommandLine, 'kind' | 'from' | 'to'>): Promise<string | null> {
    const { world, trace } = this.#run
    const tell = (note: string): void => trace.note(0, 'copy', () => `${this.#queue} to ${line.to}: ${note}`)
    const failure = await new Command(world, this.#machine).run({
      ...line,
      topics: [this.#queue],
      groups: [this.#queue],
      renamed: new Map(),
      config: {},
      timeoutMs: this.#pace.isAtPeace ? TIMEOUT_MS.inPeace : TIMEOUT_MS.inTrouble,
      skipsLost: false,
      skipsDamaged: false,
      tell,
    })
    tell(failure ?? 'exit code 0')
    return failure
  }
}
