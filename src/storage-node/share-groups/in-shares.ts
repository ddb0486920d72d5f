import type { Soon } from 'dmq-wire/base/soon'
import type { TopicIdPartition } from '../../shared/base/topic-partition.ts'
import { UNKNOWN, type Unknown } from '../broker/peer-client.ts'
import type { ShareLeaders } from './share-leaders.ts'
import type { SharePartitionLeader } from './share-partition-leader.ts'

export type ShareItems<Item, Result> = {
  readonly group: string
  readonly items: readonly Item[]
  /** The result where there is no such group. */
  readonly ifGone: NoInfer<Result>
  /** The result where the group has not begun; left out: {@link ifGone}. `begins`: it does so now. */
  readonly ifNotBegun?: NoInfer<Result> | 'begins'
}

type Apply<Item, Result> = (share: SharePartitionLeader, own: readonly Item[]) => Soon<Result[]>

/** Applies items to the shares of their partitions, and commits those. Resolves with a result for each item. */
export function inShares<Item extends TopicIdPartition, Result>(
  delivery: ShareLeaders,
  asked: ShareItems<Item, Result>,
  apply: Apply<Item, Result>,
): Promise<(Result | Unknown)[]> {
  const { items } = asked
  const first = items[0]
  if (
    first !== undefined &&
    items.every(one => one.partition === first.partition && one.topicId === first.topicId)
  )
    return inShare(delivery, asked, items, apply)

  const byShare = [...Map.groupBy(items, ({ topicId, partition }) => `${topicId} ${partition}`).values()]
  return Promise.all(byShare.map(own => inShare(delivery, asked, own, apply))).then(all => {
    const results = new Map(byShare.flatMap((own, i) => own.map((item, j) => [item, all[i]![j]!] as const)))
    return items.map(item => results.get(item)!)
  })
}

async function inShare<Item extends TopicIdPartition, Result>(
  delivery: ShareLeaders,
  { group, ifGone, ifNotBegun = ifGone }: ShareItems<Item, Result>,
  own: readonly Item[],
  apply: Apply<Item, Result>,
): Promise<(Result | Unknown)[]> {
  const { topicId, partition } = own[0]!
  const loading = delivery.share({ group, topicId, partition }, ifNotBegun === 'begins')
  const share = loading instanceof Promise ? await loading : loading
  if ('refused' in share) {
    const { refused } = share
    return own.map(() =>
      refused === 'unknownGroup' ? ifGone : refused === 'noState' ? (ifNotBegun as Result) : UNKNOWN,
    )
  }
  const applying = apply(share, own)
  const results = applying instanceof Promise ? await applying : applying
  // A request that waited for a coordinator which is stuck would hold an in-flight slot that other queues need.
  if (!share.isReady) share.changed()
  else if (await share.commit()) return own.map((_, i) => results[i] ?? UNKNOWN)
  return own.map(() => UNKNOWN)
}
