import { scheduleNameOf } from '../../../src/shared/base/schedule-name.ts'
import { DIRECT } from '../../../src/shared/metadata/share-config.ts'
import { TAKES_DEAD_LETTERS } from '../../../src/shared/metadata/topic-config.ts'
import type { Chance } from '../../harness/chance.ts'
import { DirectInvariants } from '../invariants/direct.ts'
import { TRACKED, TRACKED_LETTERS } from './plan.ts'
import type { QueuesRun } from './run.ts'
import { write } from './senders.ts'

const SWITCH_EVERY_MS = 2_500

/** Makes the queue of tracked jobs direct, or switches it both ways, writes plain records to its topic, and holds up its dead letters. */
export class Direct {
  readonly judge: DirectInvariants
  readonly #run: QueuesRun
  readonly #chance: Chance
  readonly #client: ReturnType<QueuesRun['clients']['newClient']>
  /** As the last confirmed switch has left it. Null: there was none. */
  #isDirect: boolean | null = null
  #switchAt = 0

  constructor(run: QueuesRun, chance: Chance, lockMs: number) {
    const { truth, timeline } = run
    this.#run = run
    this.#chance = chance
    this.#client = run.clients.newClient()
    this.judge = new DirectInvariants({
      now: () => timeline.now,
      lockMs: lockMs - run.skewMs,
      schedule: () => truth.committed({ topic: scheduleNameOf(TRACKED), partition: 0 }),
      letters: () => truth.committed({ topic: TRACKED_LETTERS, partition: 0 }),
    })
  }

  /** True: it has become direct, and stays so. */
  get isForGood(): boolean {
    return this.#isDirect === true && this.#run.queuePlan.direct === 'always'
  }

  /** It is refused until an upgrade has raised the level. */
  async switchIfDue(): Promise<void> {
    const run = this.#run
    if (this.isForGood || run.timeline.now < this.#switchAt) return
    const isDirect = this.#isDirect !== true
    const body = { group: TRACKED, config: { [DIRECT]: `${isDirect}`, 'dmq.share.tracked': 'true' } }
    if ((await run.operator.ask('PATCH', '/configs', body))?.status !== 200) return
    run.trace.note(0, 'direct', () => `${isDirect}`)
    run.coverage.add(isDirect ? 'queuesMadeDirect' : 'queuesSwitchedBack')
    this.#isDirect = isDirect
    this.#switchAt = run.timeline.now + this.#chance.exponential(SWITCH_EVERY_MS)
  }

  /** While their topic refuses them, dead letters stay due through switches and changes of the leader. */
  async holdUpLetters(): Promise<void> {
    if (this.#isDirect !== null) await this.admitLetters(this.#chance.happens(0.7))
  }

  async admitLetters(admits: boolean): Promise<void> {
    const config = { [TAKES_DEAD_LETTERS]: `${admits}` }
    await this.#run.operator.ask('PATCH', `/topics/${TRACKED_LETTERS}`, { config })
  }

  /** Asks once, so that no two records have one value. */
  async writeRecords(): Promise<void> {
    if (this.#isDirect === null) return
    const values = Array.from({ length: this.#chance.between(1, 3) }, () => this.judge.writing())
    const partition = this.#chance.between(0, this.#run.queuePlan.trackedPartitions - 1)
    const records = values.map(value => ({ key: null, value: Buffer.from(value) }))
    if (await write(this.#client, { topic: TRACKED, partition }, records))
      for (const value of values) this.judge.written(value)
  }

  /** Returns the value of the record that has this id as a job. */
  valueOfJob(id: string): string | undefined {
    const [, partition, offset] = /^(\d+)-(\d+)$/.exec(id) ?? []
    if (offset === undefined) return undefined
    const { record } = this.#run.truth.committed({ topic: TRACKED, partition: Number(partition) })[
      Number(offset)
    ]!
    return this.judge.isRecord(record.value) ? record.value : undefined
  }
}
