/**
 * A host is a machine with one or more brokers, which fail together. Its id is that of its first broker, and the others
 * name it as their `hostId`. So a broker that registered alone, even under an earlier release, need not register again
 * when its machine gets a second one.
 */
export type OnHost = { readonly brokerId: number; readonly hostId?: number | undefined }

export function hostIdOf({ brokerId, hostId }: OnHost): number {
  return hostId ?? brokerId
}

export function countHosts(brokers: readonly OnHost[]): number {
  return new Set(brokers.map(hostIdOf)).size
}

/** Returns the brokers of the host of `broker`, with that one. */
export function brokersOnHostOf<B extends OnHost>(brokers: readonly B[], broker: OnHost): B[] {
  return brokers.filter(other => hostIdOf(other) === hostIdOf(broker))
}

/** Returns replicas of one partition that share a host; empty: each has its own. A broker that is not registered shares none. */
export function replicasOnOneHost(
  replicas: readonly number[],
  brokerOf: (brokerId: number) => OnHost | undefined,
): number[] {
  const registered = replicas.flatMap(brokerId => brokerOf(brokerId) ?? [])
  const shared = [...Map.groupBy(registered, hostIdOf).values()].find(({ length }) => length > 1)
  return shared?.map(({ brokerId }) => brokerId) ?? []
}
