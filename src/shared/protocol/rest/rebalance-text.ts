/** Says why the next moves of a rebalance cannot begin. */
export function rebalanceWaitText({
  brokerId,
  reason,
}: {
  readonly brokerId: number
  readonly reason: string
}): string {
  return `the moves to broker ${brokerId} wait: ${reason}. If it is decommissioned or stays away, they are dropped`
}
