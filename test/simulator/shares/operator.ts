import { ownConfigOf } from '../../../src/shared/metadata/config-owners.ts'
import type { ShareReset } from '../../../src/storage-node/coordinators/groups/share/share-groups.ts'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerRun } from '../brokers/run.ts'
import type { Config } from '../queues/create-queue.ts'
import { inProcess } from '../queues/queue-calls.ts'
import { jumpClock } from '../queues/skew.ts'
import type { Group, SharesRun } from './run.ts'

const ACT_EVERY_MS = 1_000

/** Resolves when all storage nodes that run have the configs of a new group. */
export async function configure(run: BrokerRun, group: string, config: Config): Promise<void> {
  const isKnown = (): boolean =>
    run.world.machines.every(({ process }) => {
      const cluster = process?.broker?.clusterView.image.cluster
      return cluster === undefined || ownConfigOf(cluster, { kind: 'group', name: group }) !== undefined
    })
  while ((await run.operator.ask('PATCH', '/configs', { group, config }))?.status !== 200)
    await run.sleep(100)
  while (!isKnown()) await run.sleep(10)
}

/**
 * Makes the group if there is none, and sets these states. It goes on until a coordinator has confirmed that. It calls into their
 * processes, since a request without a response could take effect after the confirmation of its repeat.
 */
export async function setStates(
  run: BrokerRun,
  chance: Chance,
  group: string,
  resets: readonly ShareReset[] = [],
): Promise<void> {
  for (; ; await run.sleep(50)) {
    const isDone = await inProcess(chance.pick(run.world.machines).process, async ({ assembled }) => {
      const shard = await assembled!.coordinators.groups.shardOf(group)
      return typeof shard !== 'string' && (await shard.shares.reset(group, resets)) === null
    })
    if (isDone === true) return
  }
}

/** Resets and pauses a share group, and sets the clocks of storage nodes. */
export class ShareOperator {
  readonly #run: SharesRun
  readonly #chance: Chance
  isAtWork = false

  constructor(run: SharesRun, chance: Chance) {
    this.#run = run
    this.#chance = chance
  }

  async act(group: Group): Promise<void> {
    const [run, chance] = [this.#run, this.#chance]
    const { resets, pauses } = run.sharePlan
    this.isAtWork = true
    for (
      await run.sleep(ACT_EVERY_MS);
      run.phase === 'faults';
      await run.sleep(chance.exponential(ACT_EVERY_MS))
    ) {
      if (chance.happens(0.5)) jumpClock(run, chance)
      if (resets && chance.happens(0.2)) await this.#reset(group)
      if (pauses && chance.happens(0.3)) await this.#pause(group, chance.happens(0.3))
    }
    while (pauses && !(await this.#pause(group, false))) await run.sleep(100)
    this.isAtWork = false
  }

  async #pause({ name }: Group, isPaused: boolean): Promise<boolean> {
    const config = { 'dmq.share.paused': `${isPaused}` }
    return (await this.#run.operator.ask('PATCH', '/configs', { group: name, config }))?.status === 200
  }

  async #reset({ name, topicId, judges }: Group): Promise<void> {
    const { truth, timeline, coverage } = this.#run
    const partition = this.#chance.between(0, judges.length - 1)
    const [place, judge] = [{ topic: name, partition }, judges[partition]!]
    const committed = truth.committed(place)
    const next = this.#chance.between(Math.max(0, committed.length - 30), committed.length)
    const leaderEpoch = committed.at(-1)?.record.epoch ?? 0
    judge.resetting()
    await setStates(this.#run, this.#chance, name, [{ topicId, partition, leaderEpoch, next }])
    judge.reset(Math.max(next, truth.start(place)), timeline.now)
    coverage.add('groupsReset')
  }
}
