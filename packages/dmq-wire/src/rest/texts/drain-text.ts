// The words for a drain or a decommission, which commands, console and explanations share.

import { counted } from '../../base/counted.ts'

export const DRAIN_STATES = ['UNDER_WAY', 'STUCK', 'NEEDED', 'DONE'] as const
export type DrainState = (typeof DRAIN_STATES)[number]

/** It follows "is". A state is named only when it is reached. */
export function drainStateText(mode: string, state: DrainState = 'UNDER_WAY'): string {
  const [under, reached] = mode === 'DRAIN' ? ['draining', 'drained'] : ['decommissioning', 'decommissioned']
  return { UNDER_WAY: under, STUCK: `stuck ${under}`, NEEDED: `${reached}, and still needed`, DONE: reached }[
    state
  ]
}

/** Says what the stop of a broker would do. */
export function neededText({
  count,
  first,
}: {
  readonly count: number
  readonly first: readonly string[]
}): string {
  const more = count > first.length ? ` and ${count - first.length} more` : ''
  return `without it, ${counted(count, 'partition')} would refuse writes: ${first.join(', ')}${more}`
}
