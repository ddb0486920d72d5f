/** Stands in place of a broker id: there is none. */
export const NOBODY = -1

/**
 * Records that a broker may have lost when it leaves an ISR. `some`: it may still have more than any other, and leads again if nobody else can.
 * `all`: nothing proves that it has any; it leads again only what has no other replica. `disk`: the same, but its disk may come back, so it
 * does not lead even those.
 */
export type Loss = 'none' | 'some' | 'all' | 'disk'

/** The replicas of a partition, and the facts that decide which of them may lead. Sets are bit masks over the replica list. */
export type Electorate = {
  readonly replicas: readonly number[]
  /** Replicas on brokers that may lead. */
  readonly active: number
  /** Active replicas whose brokers are not draining. */
  readonly staying: number
  /** Replicas that are just being added: they may have no records yet. */
  readonly adding: number
  /** Number of members that the ISR must have for a write to be acknowledged. */
  readonly minIsr: number
  /** Set when any replica may lead once no replica with all records is left. */
  readonly unclean: boolean
}

/**
 * Leader of a partition, and the replicas that may lead it next: Kafka's rules with eligible leader replicas (KIP-966) always on.
 * The rules stand here once, on integers. They serve a single partition as well as the 200,000 of a broker that goes, one after the
 * other.
 */
export class Leadership {
  leader = NOBODY
  isr = 0
  /** Replicas that left the ISR holding every committed record, while the ISR was below its minimum. */
  elr = 0
  /** Last leader, while there is no leader. It counts only when ISR and ELR are both empty. */
  lastKnownLeader = NOBODY

  /** Takes a replica out of the ISR. If its broker has lost records, it is no longer eligible either. */
  leave(
    bit: number,
    loss: Loss,
    { replicas, adding, minIsr }: Pick<Electorate, 'replicas' | 'adding' | 'minIsr'>,
  ): void {
    this.elr = elrUnder(this.isr & ~bit, this, minIsr)
    this.isr &= ~bit
    if (loss !== 'none') this.elr &= ~bit
    // Others may have records that this broker has lost. With it as the leader, they would cut them off.
    const isOnly = replicas.length === countOf(adding | bit)
    if (bit !== 0 && (loss === 'disk' || (loss === 'all' && !isOnly))) this.#forget(bit, replicas)
  }

  #forget(bit: number, replicas: readonly number[]): void {
    if (bitOf(replicas, this.leader) === bit) this.leader = NOBODY
    if (bitOf(replicas, this.lastKnownLeader) === bit) this.lastKnownLeader = NOBODY
  }

  /**
   * Elects a leader, unless the present one is valid: from the ISR, then from the ELR. If both are empty, then the last leader,
   * then any replica if unclean elections are allowed.
   */
  elect(electorate: Electorate): void {
    const { replicas, active, minIsr } = electorate
    if ((this.isr & bitOf(replicas, this.leader) & active) !== 0) return
    const inIsr = firstIn(this.isr, electorate)
    if (inIsr !== NOBODY) return this.#ledBy(inIsr)

    const inElr = this.isr === 0 ? firstIn(this.elr, electorate) : NOBODY
    if (inElr !== NOBODY)
      return this.#ledAlone(inElr, replicas, minIsr > 1 ? this.elr & ~bitOf(replicas, inElr) : 0)

    const last = this.leader === NOBODY ? this.lastKnownLeader : this.leader
    const nobodyHolds = this.isr === 0 && this.elr === 0
    if (nobodyHolds && (bitOf(replicas, last) & active) !== 0) return this.#ledAlone(last, replicas, 0)

    // A replica that is just being added may have no records: with it as leader, all would be lost, not only some.
    const anyone = electorate.unclean ? firstIn(~electorate.adding, electorate) : NOBODY
    if (anyone !== NOBODY) return this.#ledAlone(anyone, replicas, 0)
    this.leader = NOBODY
    this.lastKnownLeader = last
  }

  /** Makes this replica the leader, whatever records it lacks. False: it is not live. */
  electOnly(brokerId: number, { replicas, active }: Electorate): boolean {
    if ((bitOf(replicas, brokerId) & active) === 0) return false
    this.#ledAlone(brokerId, replicas, 0)
    return true
  }

  /** Makes any live replica the leader, whatever records it lacks: an operator gives these up. False: no replica is live. */
  electAnyone(electorate: Electorate): boolean {
    const anyone = firstIn(~0, electorate)
    if (anyone === NOBODY) return false
    this.#ledAlone(anyone, electorate.replicas, 0)
    return true
  }

  /** Takes the leadership from a draining broker as soon as another member of the ISR can lead. */
  yieldIfDraining(electorate: Electorate): void {
    const { replicas, active, staying } = electorate
    const isDraining = (bitOf(replicas, this.leader) & active & ~staying) !== 0
    if (isDraining && (this.isr & staying) !== 0) this.leader = firstIn(this.isr, electorate)
  }

  #ledBy(leader: number): void {
    this.leader = leader
    this.lastKnownLeader = NOBODY
  }

  #ledAlone(leader: number, replicas: readonly number[], elr: number): void {
    this.isr = bitOf(replicas, leader)
    this.elr = elr
    this.#ledBy(leader)
  }
}

/**
 * Returns the ELR under a new ISR (KIP-966). An ISR below its minimum commits nothing, so replicas that leave it still hold every committed record.
 * An ISR at or above its minimum commits new records. Replicas outside it may lack these, so the ELR is empty.
 */
export function elrUnder(
  isr: number,
  before: { readonly isr: number; readonly elr: number },
  minIsr: number,
): number {
  return countOf(isr) < minIsr ? (before.elr | before.isr) & ~isr : 0
}

/** Returns the first replica of `mask` that may lead, in replica order. A draining one only if there is no other. */
export function firstIn(
  mask: number,
  { replicas, active, staying }: Pick<Electorate, 'replicas' | 'active' | 'staying'>,
): number {
  const preferred = mask & staying
  const those = preferred === 0 ? mask & active : preferred
  return those === 0 ? NOBODY : replicas[31 - Math.clz32(those & -those)]!
}

/** Returns the bit of a broker in a replica list; 0 if it holds no replica. */
export function bitOf(replicas: readonly number[], brokerId: number): number {
  for (let i = 0; i < replicas.length; i++) if (replicas[i] === brokerId) return 1 << i
  return 0
}

export function countOf(mask: number): number {
  let count = 0
  for (let rest = mask; rest !== 0; rest &= rest - 1) count += 1
  return count
}
