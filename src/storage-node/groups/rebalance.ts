/** Why a consumer group rebalances. */
export type RebalanceCause =
  | 'joined'
  | 'left'
  /** By an administrator, or because the group is full. */
  | 'removed'
  | 'sessionExpired'
  /** A member has not fetched its assignment, or not given up its partitions, within its rebalance timeout. */
  | 'rebalanceTimeout'
  | 'subscriptionChanged'
  /** The leader of a classic group asks for a rebalance, as it does when a topic has new partitions. */
  | 'leaderRejoined'
  /** A static member is back, and its old assignment does not hold. */
  | 'restarted'
  | 'topicsChanged'
  | 'assignmentNotStored'
  /** The last member of KIP-848 has left, and the classic members assign the partitions from now on. */
  | 'protocolChanged'

export type RebalanceMember = {
  readonly id: string
  readonly details: { readonly clientId: string; readonly clientHost: string }
}

export type Rebalance = {
  readonly cause: RebalanceCause
  /** The generation, or the epoch, that ends with it. */
  readonly generation: number
  /** The members that have caused it. */
  readonly members: readonly RebalanceMember[]
  /** The client's own words (KIP-800); null: it has given none. */
  readonly reason: string | null
}
