import { DELETED, type StoredLog, type StoredRecord, same, show } from '../brokers/stored-log.ts'
import { excused } from '../excuses.ts'
import type { Trust } from './brokers-trust.ts'
import { violated } from './violation.ts'

/** A leader at work. Its committed records below `checked` are known to be right. */
type BrokerLogs = readonly (readonly [brokerId: number, log: StoredLog])[]

type Acting = { readonly epoch: number; readonly log: StoredLog; checked: number }

/** A record, and the epoch of the leader that was the first to count it as committed. */
type Committed = { readonly record: StoredRecord; readonly by: number }

/**
 * Checks that the records which a leader has counted as committed are the same for all later leaders, at the same
 * offsets: no acknowledged record is lost, and no high watermark shows a lost one. Records that an unclean epoch has
 * lost do not count any more.
 */
export class RecordInvariants {
  readonly #trust: Trust
  readonly #committed = new Map<string, Committed[]>()
  readonly #acting = new Map<string, Map<number, Acting>>()
  /** The newest lossy epoch of each partition whose lost records were removed from `#committed`. */
  readonly #settledEpochs = new Map<string, number>()
  readonly #lost: () => void

  /** `lost` is called when an unclean epoch has lost records that were committed. */
  constructor(trust: Trust, lost: () => void) {
    this.#trust = trust
    this.#lost = lost
  }

  #of(key: string): Committed[] {
    const committed = this.#committed.get(key) ?? []
    this.#committed.set(key, committed)
    return committed
  }

  /** Checks a broker that begins to act as leader, by its own copy of the metadata. */
  leads(key: string, brokerId: number, epoch: number, log: StoredLog): void {
    const acting = this.#acting.get(key) ?? new Map<number, Acting>()
    this.#acting.set(key, acting.set(brokerId, { epoch, log, checked: 0 }))
    if (!this.#isOutdated(key, epoch)) this.#settle(key, log)
    // A leader may begin late, when there is a newer one already. It must have only the records that were committed before its own epoch.
    const committed = this.lastKnownOf(key)
    const wrong = committed.findIndex(
      ({ record, by }, offset) => by < epoch && !same(record, log.records[offset]),
    )
    if (wrong >= 0 && !this.#excusesEpoch(key, epoch))
      violated(
        'B1',
        `broker ${brokerId} leads ${key} from epoch ${epoch} on without record ${wrong}, which was committed: ` +
          `${show(committed[wrong]?.record)} there, ${show(log.records[wrong])} here`,
      )
  }

  /** True if a later unclean election has replaced the leader of this epoch. */
  #isOutdated(key: string, epoch: number): boolean {
    return epoch < this.#trust.lossyEpoch(key)
  }

  #excusesEpoch(key: string, epoch: number): boolean {
    return excused('leader-before-unclean', this.#isOutdated(key, epoch), `${key} in epoch ${epoch}`)
  }

  /** For a check of a log that has failed by {@link lastKnownOf}. */
  excusesLog(invariant: string, key: string): boolean {
    return excused('log-after-unclean', this.#trust.lossyEpoch(key) >= 0, `${invariant} in ${key}`)
  }

  leadsNoMore(key: string, brokerId: number): void {
    this.#acting.get(key)?.delete(brokerId)
  }

  /** Removes the records that an unclean election has lost. Those that the first leader after it has synced are left. */
  #settle(key: string, log: StoredLog): void {
    const lossy = this.#trust.lossyEpoch(key)
    if (lossy <= (this.#settledEpochs.get(key) ?? -1)) return
    this.#settledEpochs.set(key, lossy)
    const committed = this.#of(key)
    const differs = committed.findIndex(
      ({ record }, offset) => offset >= log.durableEnd || !same(record, log.records[offset]),
    )
    let kept = differs < 0 ? committed.length : differs
    // A record that is compacted away may have been another one. Only an equal record behind it tells.
    while (kept > 0 && log.records[kept - 1] === DELETED && committed[kept - 1]!.record !== DELETED) kept -= 1
    if (kept === committed.length) return
    excused('unclean-election-loses', true, `${key} in epoch ${lossy}`)
    committed.length = kept
    this.#lost()
  }

  /** A follower with a full disk deletes as far as its leader has, without comparing logs. What it never knew as committed may differ. */
  dropsDiverged(key: string, { records, real }: StoredLog, start: number): void {
    const committed = this.#of(key)
    for (let at = real!.committed; at < Math.min(start, records.length, committed.length); at++)
      if (!same(committed[at]!.record, records[at])) {
        excused('diverged-records-deleted', true, `${key} before ${start}`)
        records[at] = DELETED
      }
  }

  /** Checks a broker that comes into the ISR of a leader. */
  enters(key: string, brokerId: number, epoch: number, log: StoredLog): void {
    const wrong = this.lastKnownOf(key).findIndex(
      ({ record, by }, offset) => by <= epoch && !same(record, log.records[offset]),
    )
    if (wrong >= 0 && !this.#excusesEpoch(key, epoch))
      violated(
        'B1',
        `broker ${brokerId} comes into the ISR of ${key} without record ${wrong}, which was committed`,
      )
  }

  /** Checks a leader that has moved its high watermark. `inSync`: the other members of its ISR. */
  commits(key: string, brokerId: number, epoch: number, log: StoredLog, inSync: BrokerLogs): void {
    // A leader that an unclean election has replaced may go on for a while. Its records need not be kept.
    if (this.#isOutdated(key, epoch)) {
      const last = log.highWatermark - 1
      if (last >= 0 && !same(log.records[last] ?? DELETED, this.lastKnownOf(key)[last]?.record))
        this.#excusesEpoch(key, epoch)
      return
    }
    const committed = this.#of(key)
    const acting = this.#acting.get(key)!.get(brokerId)!
    const logs = [[brokerId, log] as const, ...inSync]
    const end = this.#promisedEnd(key, log, logs)

    for (let offset = acting.checked; offset < end; offset++) {
      const record = log.records[offset]!
      const known = committed[offset]?.record
      if (known !== undefined && !same(record, known))
        violated(
          'B1',
          `broker ${brokerId} commits ${show(record)} as record ${offset} of ${key} in epoch ${epoch}, there is ${show(known)}`,
        )
      this.#heldByLater(key, brokerId, epoch, offset, record)
      for (const [other, its] of inSync)
        if (!same(record, its.records[offset]))
          violated(
            'B1',
            `broker ${brokerId} commits record ${offset} of ${key} in epoch ${epoch}, which ${other} of its ISR lacks`,
          )
      if (known === undefined) committed.push({ record, by: epoch })
    }

    acting.checked = end
    checkSynced(key, end, logs)
  }

  /**
   * Returns the high watermark, less the records that an unclean election has given up. Its winner may not have synced them yet, while a later
   * leader still knows them as committed.
   */
  #promisedEnd(key: string, { highWatermark, records }: StoredLog, logs: BrokerLogs): number {
    const isFromBefore = (records[highWatermark - 1]?.epoch ?? -1) < this.#trust.lossyEpoch(key)
    const synced = Math.min(...logs.map(([, log]) => log.durableEnd))
    return synced < highWatermark &&
      excused('unsynced-before-unclean', isFromBefore, `${key} up to ${highWatermark}`)
      ? synced
      : highWatermark
  }

  #heldByLater(key: string, brokerId: number, epoch: number, offset: number, record: StoredRecord): void {
    for (const [other, acting] of this.#acting.get(key) ?? [])
      if (acting.epoch > epoch && !same(record, acting.log.records[offset]))
        violated(
          'B1',
          `broker ${brokerId} commits record ${offset} of ${key} in epoch ${epoch}, broker ${other} leads without it in ${acting.epoch}`,
        )
  }

  /** Checks the offset that a producer is told for its record. */
  acknowledged(key: string, offset: number, record: StoredRecord): void {
    const known = this.lastKnownOf(key)[offset]?.record
    if (!same(record, known) && !this.#excusesEpoch(key, record.epoch))
      violated('B1', `record ${offset} of ${key} is acknowledged, but ${show(known)} is committed`)
  }

  /** Checks a record that a consumer is given. */
  shown(key: string, offset: number, record: StoredRecord): void {
    const known = this.lastKnownOf(key)[offset]?.record
    if (!same(record, known) && !this.excusesLog('P4', key))
      violated(
        'P4',
        `a consumer sees ${show(record)} as record ${offset} of ${key}, ${show(known)} is committed`,
      )
  }

  /** Returns the committed records of each partition that no unclean election is about to take back, with the epoch of the last such election. */
  settled(): Map<string, { readonly records: readonly StoredRecord[]; readonly lossyEpoch: number }> {
    const all = Array.from(this.#committed, ([key, committed]) => {
      const records = committed.map(({ record }) => record)
      return [key, { records, lossyEpoch: this.#trust.lossyEpoch(key) }] as const
    })
    return new Map(all.filter(([key, { lossyEpoch }]) => lossyEpoch <= (this.#settledEpochs.get(key) ?? -1)))
  }

  /** Returns the committed records of a partition; null: an unclean election may have taken some back. */
  committedOf(key: string): readonly Committed[] | null {
    return this.#trust.lossyEpoch(key) < 0 ? this.#of(key) : null
  }

  /** Returns them also after an unclean election, of which a replica or a consumer may not have heard yet. */
  lastKnownOf(key: string): readonly Committed[] {
    return this.committedOf(key) ?? this.#committed.get(key) ?? []
  }
}

/** Checks that a leader, and the members of its ISR, have synced all that it commits. */
function checkSynced(key: string, highWatermark: number, logs: BrokerLogs): void {
  for (const [brokerId, { durableEnd }] of logs)
    if (durableEnd < highWatermark)
      violated(
        'P5',
        `${highWatermark} records of ${key} are committed, broker ${brokerId} has synced ${durableEnd}`,
      )
}
