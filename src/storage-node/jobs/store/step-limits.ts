import type { ParkingLimits } from '../rules/keys/parking.ts'

/**
 * Work on many jobs stops at these limits, and continues in a later request or commit. They only divide the
 * work, so no result may depend on them.
 */
export type StepLimits = {
  /** One request to another queue carries at most this many links or reports. */
  readonly items: number
  /** One commit applies a parent's order, such as a retry, to at most this many links to its children. */
  readonly links: number
  /**
   * A purge examines at most this many jobs in one transaction, because the node's other queues wait
   * meanwhile.
   */
  readonly jobs: number
  /** A purge examines at most this many jobs in one request. */
  readonly jobsInRequest: number
  /** A response lists at most this many pending families and reports individually. */
  readonly named: number
  /** A request waits this long for other queues. After that, its response says what is still pending. */
  readonly waitMs: number
  readonly parking: ParkingLimits
}

export const USUAL_STEPS: StepLimits = {
  items: 500,
  links: 500,
  jobs: 200,
  jobsInRequest: 20_000,
  named: 1_000,
  waitMs: 1_000,
  parking: { jobs: { shared: 20_000, most: 1_000 }, retrying: 10_000, turns: 64 },
}

/** Tests use these limits, so that a few jobs are enough to exceed each of them. */
export const SMALL_STEPS: StepLimits = {
  items: 1,
  links: 2,
  jobs: 3,
  jobsInRequest: 6,
  named: 2,
  waitMs: 1,
  parking: { jobs: { shared: 4, most: 2 }, retrying: 20, turns: 2 },
}
