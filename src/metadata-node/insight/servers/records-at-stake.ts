import { hostIdOf } from '../../../shared/base/hosts.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { countOf, maskOf } from '../../../shared/metadata/replication.ts'

const NAMED_MAX = 5

/** Partitions: how many, and the rows of the first. */
export type Tally = { count: number; readonly rows: number[] }

/** The partitions that the loss of a host would harm. */
export type Harm = {
  readonly leaderless: Tally
  /** They would have a leader, and refuse writes with acks=all, which they take now. */
  readonly underMinIsr: Tally
}

export type AtStake = {
  /** Harm that ends when all replicas are in sync. */
  readonly passing: Harm
  /** Harm of partitions with too few replicas on other hosts. */
  readonly lasting: Harm
  /** Partitions whose replica on this host is not in sync. */
  readonly behind: Tally
}

/** The last state that was seen of a replica list, and the tallies in which a partition in that state counts. */
type Seen = {
  readonly isr: number
  readonly adding: number
  readonly minIsr: number
  readonly tallies: readonly Tally[]
}

type ById = ReadonlyMap<number, AtStake>
const known = new WeakMap<Image, { readonly key: string; readonly byUnit: Map<string, ById> }>()

/**
 * Returns what each host is needed for, or each broker, by its id. `late` brokers are still in ISRs, and nothing counts on them. One scan for
 * each version.
 */
export function recordsAtStake(
  image: Image,
  late: readonly number[],
  unit: 'host' | 'broker' = 'host',
): ById {
  const key = `${image.version}:${late.join()}`
  if (known.get(image)?.key !== key) known.set(image, { key, byUnit: new Map() })
  return known.get(image)!.byUnit.getOrInsertComputed(unit, () => scan(image, new Set(late), unit))
}

function scan(image: Image, late: ReadonlySet<number>, unit: 'host' | 'broker'): ById {
  const hostOf = new Map(
    image.brokers().map(broker => [broker.brokerId, unit === 'host' ? hostIdOf(broker) : broker.brokerId]),
  )
  const byHost = new Map([...hostOf.values()].map(hostId => [hostId, nothingAtStake()]))
  const onHost = (replicas: readonly number[], hostId: number | undefined): number =>
    maskOf(replicas, brokerId => hostOf.get(brokerId) === hostId)

  const talliesOf = (replicas: readonly number[], isr: number, adding: number, minIsr: number): Tally[] => {
    const original = maskOf(replicas, () => true) & ~adding
    const inSync = isr & ~maskOf(replicas, brokerId => late.has(brokerId))
    return [...new Set(replicas.flatMap(brokerId => hostOf.get(brokerId) ?? []))].flatMap(hostId => {
      const { passing, lasting, behind } = byHost.get(hostId)!
      const here = onHost(replicas, hostId)
      const lags = (here & original & ~isr) === 0 ? [] : [behind]
      const left = countOf(inSync & ~here)
      if ((isr & here) === 0 || left >= minIsr || (left > 0 && countOf(isr) < minIsr)) return lags
      const harm = countOf(original & ~here) < minIsr ? lasting : passing
      return [...lags, left === 0 ? harm.leaderless : harm.underMinIsr]
    })
  }

  // A partition with all replicas in sync is safe if enough are left without its largest host. Most are, and are not looked at.
  const sharesHosts = byHost.size < hostOf.size
  const leftAtWorst = (replicas: readonly number[]): number =>
    replicas.length -
    countOf(maskOf(replicas, brokerId => late.has(brokerId))) -
    (sharesHosts ? Math.max(...replicas.map(brokerId => countOf(onHost(replicas, hostOf.get(brokerId))))) : 1)

  const seen: Seen[] = []
  image.eachTightPartition(leftAtWorst, (row, list, replicas, isr, adding, minIsr) => {
    let last = seen[list]
    if (last?.isr !== isr || last.adding !== adding || last.minIsr !== minIsr) {
      last = { isr, adding, minIsr, tallies: talliesOf(replicas, isr, adding, minIsr) }
      seen[list] = last
    }
    for (const tally of last.tallies) if (tally.count++ < NAMED_MAX) tally.rows.push(row)
  })
  return byHost
}

function nothingAtStake(): AtStake {
  const tally = (): Tally => ({ count: 0, rows: [] })
  const harm = (): Harm => ({ leaderless: tally(), underMinIsr: tally() })
  return { passing: harm(), lasting: harm(), behind: tally() }
}
