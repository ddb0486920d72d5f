import type { Context } from './context.ts'

/** Returns the origin of versions: they compare only within one cluster and recovery epoch. */
export function originOf({ consensus }: Pick<Context, 'consensus'>) {
  const { clusterId, recoveryEpoch } = consensus.status()
  return { clusterId, recoveryEpoch, controllerTerm: consensus.leadership.term }
}
