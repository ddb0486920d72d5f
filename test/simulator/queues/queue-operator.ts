import type { ShareReset } from '../../../src/storage-node/coordinators/groups/share/share-groups.ts'
import type { Chance } from '../../harness/chance.ts'
import { JOBS } from './plan.ts'
import { inProcess } from './queue-calls.ts'
import type { Queue, QueuesRun } from './run.ts'

const ACT_EVERY_MS = 1_000

/** Resets, redrives and pauses the queue of jobs, and sets the clocks of storage nodes. */
export class QueueOperator {
  readonly #run: QueuesRun
  readonly #chance: Chance
  /** Values of redriven jobs, with the time from which on each has to be delivered or die again, and its letters until then. */
  readonly redriven: {
    readonly partition: number
    readonly offset: number
    readonly letters: number
    readonly at: number
  }[] = []
  isBusy = false

  constructor(run: QueuesRun, chance: Chance) {
    this.#run = run
    this.#chance = chance
  }

  async act(queue: Queue): Promise<void> {
    const [run, chance] = [this.#run, this.#chance]
    const { resets, redrives, pauses } = run.queuePlan
    this.isBusy = true
    for (await run.sleep(ACT_EVERY_MS); !run.isAtPeace; await run.sleep(chance.exponential(ACT_EVERY_MS))) {
      if (run.skewMs > 10 && chance.happens(0.5)) this.#setClock()
      for (let i = 0; redrives && i < 3; i++) await this.#redrive(queue)
      if (resets && chance.happens(0.2)) await this.#reset(queue)
      if (pauses && chance.happens(0.3)) await this.#pause(chance.happens(0.3))
    }
    while (pauses && !(await this.#pause(false))) await run.sleep(100)
    this.isBusy = false
  }

  async #pause(isPaused: boolean): Promise<boolean> {
    const config = { 'dmq.share.paused': `${isPaused}` }
    return (await this.#run.operator.ask('PATCH', '/configs', { group: JOBS, config }))?.status === 200
  }

  /** Makes a clock jump, forward or back, within the skew of the run. */
  #setClock(): void {
    const run = this.#run
    const { clock } = this.#chance.pick(run.world.machines)
    clock.jump(run.client.epoch + this.#chance.between(1, run.skewMs - 5) - clock.epoch())
    run.coverage.add('clocksJumped')
  }

  /** Makes the group if there is none, and sets these states. It goes on until a coordinator has confirmed that. */
  async setStates(group: string, resets: () => readonly ShareReset[]): Promise<void> {
    const { world } = this.#run
    for (; ; await this.#run.sleep(50)) {
      const isDone = await inProcess(this.#chance.pick(world.machines).process, async ({ assembled }) => {
        const shard = await assembled!.coordinators.groups.shardOf(group)
        return typeof shard !== 'string' && (await shard.shares.reset(group, resets())) === null
      })
      if (isDone === true) return
    }
  }

  async #reset({ group, topic, topicId, judges }: Queue): Promise<void> {
    const { truth, timeline, coverage } = this.#run
    const partition = this.#chance.between(0, judges.length - 1)
    const [place, judge] = [{ topic, partition }, judges[partition]!]
    const committed = truth.committed(place)
    const next = this.#chance.between(Math.max(0, committed.length - 30), committed.length)
    const leaderEpoch = committed.at(-1)?.record.epoch ?? 0
    judge.resetting()
    this.redriven.length = 0
    await this.setStates(group, () => [{ topicId, partition, leaderEpoch, next }])
    judge.reset(Math.max(next, truth.start(place)), timeline.now)
    coverage.add('queuesReset')
  }

  async #redrive({ group, topic, topicId, judges }: Queue): Promise<void> {
    const run = this.#run
    const partition = this.#chance.between(0, judges.length - 1)
    const [judge, letters] = [judges[partition]!, run.letters]
    const committed = run.truth.committed({ topic, partition })
    const offset = committed.findLastIndex(
      ({ record }, at) => letters.has(record.value) && judge.mayRedrive(at),
    )
    if (offset < 0) return

    const { value, epoch: leaderEpoch } = committed[offset]!.record
    const at = run.timeline.now
    judge.redriving(offset)
    const results = await inProcess(this.#chance.pick(run.world.machines).process, ({ assembled }) =>
      assembled!.jobs.leaders.reopen(group, [{ topicId, partition, offset, leaderEpoch }]),
    )
    if (results?.[0] !== 'reopened') return
    run.coverage.add('jobsRedriven')
    this.redriven.push({ partition, offset, letters: letters.get(value)!, at })
  }
}
