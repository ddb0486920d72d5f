import { OWN_WRITE } from '../../../src/metadata-node/controller/proposer.ts'
import { Image } from '../../../src/shared/metadata/image.ts'
import { isAdopted, NO_TIER, type TierRow } from '../../../src/shared/metadata/tier.ts'
import { isTiered } from '../../../src/shared/metadata/tier-config.ts'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerWorld } from '../brokers/world.ts'
import { keyOf } from '../invariants/brokers-names.ts'

/**
 * What `dmq recover` from an old copy does to partitions: no replica is trusted, epochs leap, and tier rows are old ones. The Raft log
 * stays, so that its rules can go on judging. So the old rows are not written: every image shows them until they are replaced.
 * Configs do not go back, and so no row goes back behind the last time that its topic was switched off.
 */
export class Recoveries {
  readonly #chance: Chance
  readonly #tierOf = Image.prototype.tierOf
  /** The committed rows of each partition, and the one that each recovery has brought back. */
  readonly #history = new Map<string, TierRow[]>()
  readonly #recovered = new Map<string, TierRow>()
  #firstEpoch = 0
  /** The controller that has proposed a recovery, until that is applied or has failed. */
  #proposedAt: BrokerWorld['controller'] = null

  constructor(chance: Chance) {
    this.#chance = chance
    const [stored, shown] = [this.#tierOf, this.#shown.bind(this)]
    Image.prototype.tierOf = function (topicId, id) {
      return shown(this, topicId, id, stored.call(this, topicId, id))
    }
  }

  #shown(image: Image, topicId: string, id: number, row: TierRow): TierRow {
    const topic = image.topicById(topicId)
    if (topic === undefined || !isTiered(topic.config) || isAdopted(image.cluster, topic, row)) return row
    const key = keyOf({ topicId, id })
    const name = `${key} ${image.cluster.recoveredAt} ${row.version}`
    if (!this.#recovered.has(name)) {
      const all = (this.#history.get(key) ?? []).filter(({ version }) => version <= row.version)
      const emptied = all.findLast(({ last }) => last === null) ?? NO_TIER
      const older = all.filter(({ version }) => version > emptied.version)
      const old = this.#chance.pick([emptied, ...older.slice(-this.#chance.pick([1, 4, older.length]))])
      this.#recovered.set(name, { ...old, version: row.version })
    }
    return this.#recovered.get(name)!
  }

  committed(key: string, row: TierRow): void {
    this.#history.set(key, [...(this.#history.get(key) ?? []), row])
  }

  /** Notes the rows that a switch has emptied. */
  configured(image: Image, topicName: string): void {
    const topic = image.topic(topicName)
    if (topic === undefined || isTiered(topic.config)) return
    for (const id of topic.rows.keys())
      this.committed(keyOf({ topicId: topic.id, id }), image.tierOf(topic.id, id))
  }

  recover({ controller }: BrokerWorld): void {
    this.#firstEpoch += 1_000
    const intent = { type: 'RaiseLeaderEpochsCommand', firstEpoch: this.#firstEpoch } as const
    const proposer = controller?.controller.dutiesOrNull?.proposer
    if (proposer == null) return
    this.#proposedAt = controller
    const ended = (): void => {
      if (this.#firstEpoch === intent.firstEpoch) this.#proposedAt = null
    }
    proposer.submit(OWN_WRITE, () => intent).then(ended, ended)
  }

  isUnderWay({ controller }: BrokerWorld): boolean {
    return controller !== null && this.#proposedAt?.process === controller.process
  }

  end(): void {
    Image.prototype.tierOf = this.#tierOf
  }
}
