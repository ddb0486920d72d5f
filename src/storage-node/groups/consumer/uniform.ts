import type { Assignor, Sizes, Subscriber } from './assignors.ts'
import { partitionsOf } from './partitions.ts'

type Share = { readonly peers: Peers; readonly partitions: Map<string, number[]>; count: number }

/** Subscribers that want the same topics: in most groups, all of them. Remembers which one has the fewest partitions, so that it is not searched again. */
class Peers {
  readonly topics: Sizes
  readonly #shares: Share[] = []
  #least: Share | null = null

  constructor(topics: Sizes) {
    this.topics = topics
  }

  add(): Share {
    const share: Share = { peers: this, partitions: new Map(), count: 0 }
    this.#shares.push(share)
    return share
  }

  get least(): Share {
    this.#least ??= leastOf(this.#shares)
    return this.#least
  }

  /** Called when one of them has more partitions, or fewer. */
  changed(): void {
    this.#least = null
  }
}

/** Gives each member as many partitions as the others. Each keeps what it has as far as that allows. */
export const uniform: Assignor = subscribers => {
  const peers = new Map(subscribers.map(({ topics }) => [topics, new Peers(topics)]))
  const all = [...peers.values()]
  const shares = subscribers.map(({ topics }) => peers.get(topics)!.add())
  giveOut(subscribers, shares, all)

  while (evenOut(shares, all));

  return new Map(subscribers.map(({ id }, i) => [id, partitionsOf(shares[i]!.partitions)]))
}

/** Lets each member keep what it had. Partitions that no member has then go to the members with the fewest. */
function giveOut(subscribers: readonly Subscriber[], shares: readonly Share[], all: readonly Peers[]): void {
  const sizes = new Map(all.flatMap(({ topics }) => [...topics]))
  const taken = new Map(Array.from(sizes, ([topicId, size]) => [topicId, new Uint8Array(size)]))
  for (const [i, { topics, before }] of subscribers.entries())
    for (const [topicId, partitions] of before)
      if (topics.has(topicId)) keep(shares[i]!, topicId, partitions, taken.get(topicId)!)

  for (const [topicId, some] of taken)
    for (const [partition, isTaken] of some.entries())
      if (isTaken === 0) give(leastTaker(all, topicId), topicId, partition)
}

/** Lets a member keep its partitions, except those that do not exist or that another member has. Members of a classic group may have such partitions. */
function keep(share: Share, topicId: string, partitions: ReadonlySet<number>, taken: Uint8Array): void {
  const kept = [...partitions].filter(partition => taken[partition] === 0)
  for (const partition of kept) taken[partition] = 1
  share.partitions.set(topicId, kept)
  share.count += kept.length
}

/** Moves partitions from the members with the most to those with the fewest. False: there was nothing to move. */
function evenOut(shares: readonly Share[], all: readonly Peers[]): boolean {
  const counts = shares.map(({ count }) => count)
  const fewest = Math.min(...counts)
  let isMoved = false
  for (let most = Math.max(...counts); most - fewest >= 2; most--)
    for (const from of shares) if (from.count === most && giveUpOne(from, all)) isMoved = true
  return isMoved
}

/** Moves one partition to a member with fewer. False: the members that want one of its partitions have as many. */
function giveUpOne(from: Share, all: readonly Peers[]): boolean {
  for (const [topicId, partitions] of from.partitions) {
    const to = leastTaker(all, topicId)
    if (from.count - to.count < 2) continue
    give(to, topicId, partitions.pop()!)
    if (partitions.length === 0) from.partitions.delete(topicId)
    from.count -= 1
    from.peers.changed()
    return true
  }
  return false
}

/** Returns the member with the fewest partitions, among those that want the topic. */
function leastTaker(all: readonly Peers[], topicId: string): Share {
  return leastOf(all.filter(({ topics }) => topics.has(topicId)).map(({ least }) => least))
}

function leastOf(shares: readonly Share[]): Share {
  return shares.reduce((least, each) => (each.count < least.count ? each : least))
}

function give(share: Share, topicId: string, partition: number): void {
  const partitions = share.partitions.get(topicId) ?? []
  partitions.push(partition)
  share.partitions.set(topicId, partitions)
  share.count += 1
  share.peers.changed()
}
