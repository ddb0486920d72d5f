import type { Chance } from '../../harness/chance.ts'
import { OWN_WRITE } from '../../src/metadata-node/controller/proposer.ts'
import { Image } from '../../src/shared/metadata/image.ts'
import { isAdopted, NO_TIER, type TierRow } from '../../src/shared/metadata/tier.ts'
import type { BrokerWorld } from '../brokers/world.ts'
import { keyOf } from '../invariants/brokers-names.ts'

/**
 * What `dmq recover` from an old copy does to partitions: no replica is trusted, epochs leap, and tier rows are old ones. The Raft log
 * stays, so that its rules can go on judging. So the old rows are not written: every image shows them until they are replaced.
 */
export class Recoveries {
  readonly #chance: Chance
  readonly #tierOf = Image.prototype.tierOf
  /** The committed rows of each partition, and the one that each recovery has brought back. */
  readonly #history = new Map<string, TierRow[]>()
  readonly #recovered = new Map<string, TierRow>()
  #firstEpoch = 0

  constructor(chance: Chance) {
    this.#chance = chance
    const [stored, shown] = [this.#tierOf, this.#shown.bind(this)]
    Image.prototype.tierOf = function (topicId, id) {
      return shown(this, topicId, id, stored.call(this, topicId, id))
    }
  }

  #shown(image: Image, topicId: string, id: number, row: TierRow): TierRow {
    const topic = image.topicById(topicId)
    if (topic === undefined || isAdopted(image.cluster, topic, row)) return row
    const key = keyOf({ topicId, id })
    const name = `${key} ${image.cluster.recoveredAt}`
    if (!this.#recovered.has(name)) {
      const older = (this.#history.get(key) ?? []).filter(({ version }) => version <= row.version)
      const old = this.#chance.pick([NO_TIER, ...older.slice(-this.#chance.pick([1, 4, older.length]))])
      this.#recovered.set(name, { ...old, version: row.version })
    }
    return this.#recovered.get(name)!
  }

  committed(key: string, row: TierRow): void {
    this.#history.set(key, [...(this.#history.get(key) ?? []), row])
  }

  recover({ controller }: BrokerWorld): void {
    this.#firstEpoch += 1_000
    const intent = { type: 'RaiseLeaderEpochsCommand', firstEpoch: this.#firstEpoch } as const
    controller?.controller.dutiesOrNull?.proposer.submit(OWN_WRITE, () => intent).catch(() => {})
  }

  end(): void {
    Image.prototype.tierOf = this.#tierOf
  }
}
