import { scheduleNameOf } from '../../../src/shared/base/schedule-name.ts'
import { DIRECT } from '../../../src/shared/metadata/share-config.ts'
import { TAKES_DEAD_LETTERS } from '../../../src/shared/metadata/topic-config.ts'
import type { Chance } from '../../harness/chance.ts'
import { DirectInvariants } from '../invariants/direct.ts'
import { TRACKED, TRACKED_LETTERS } from './plan.ts'
import type { QueuesRun } from './run.ts'
import { write } from './senders.ts'

const SWITCH_AFTER_MS = 2_500

/** Makes the queue of tracked jobs direct, at once or when it has jobs, writes plain records to its topic, and holds up its dead letters. */
export class Direct {
  readonly judge: DirectInvariants
  readonly #run: QueuesRun
  readonly #chance: Chance
  readonly #client: ReturnType<QueuesRun['clients']['newClient']>
  /** True once its switch is confirmed. */
  isDirect = false
  /** True once all its jobs have statuses, by which records are judged. */
  #isTracked = false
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

  /** It is refused until an upgrade has raised the level. */
  async switchIfDue(): Promise<void> {
    const run = this.#run
    if (this.isDirect || run.timeline.now < this.#switchAt) return
    const isDirect = this.#isTracked || run.queuePlan.direct === 'always'
    const config = { 'dmq.share.tracked': 'true', ...(isDirect && { [DIRECT]: 'true' }) }
    if ((await run.operator.ask('PATCH', '/configs', { group: TRACKED, config }))?.status !== 200) return
    run.trace.note(0, 'direct', () => `${isDirect}`)
    if (isDirect) run.coverage.add(this.#isTracked ? 'queuesTakenOver' : 'queuesMadeDirect')
    this.isDirect = isDirect
    this.#isTracked = true
    this.#switchAt = run.timeline.now + this.#chance.exponential(SWITCH_AFTER_MS)
  }

  /** While their topic refuses them, dead letters stay due through the switch and changes of the leader. */
  async holdUpLetters(): Promise<void> {
    if (this.#isTracked) await this.admitLetters(this.#chance.happens(0.7))
  }

  async admitLetters(admits: boolean): Promise<void> {
    const config = { [TAKES_DEAD_LETTERS]: `${admits}` }
    await this.#run.operator.ask('PATCH', `/topics/${TRACKED_LETTERS}`, { config })
  }

  /** Asks once, so that no two records have one value. */
  async writeRecords(): Promise<void> {
    if (!this.#isTracked) return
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
