import type { BROKER_COUNTERS } from './counters.ts'

export type BrokerCounter = keyof typeof BROKER_COUNTERS
/** Counts the events of a run, together with those of its metadata nodes. */
export type BrokerCoverage = { add(counter: BrokerCounter, by?: number): void }
