import type { ParkingLimits } from '../rules/keys/parking.ts'

/** Where the work on many jobs stops, to go on in a later request or commit. No result may depend on these. */
export type StepLimits = {
  /** The links or reports in one request to another queue. */
  readonly items: number
  /** The links for which an order is carried out in one commit. */
  readonly links: number
  /** The jobs that a purge looks at in one transaction. All other queues of the node wait meanwhile. */
  readonly jobs: number
  /** The same in one request. */
  readonly jobsInRequest: number
  /** The families and reports that a response names one by one. */
  readonly named: number
  /** For how long a request waits for other queues. Then its response says what is left. */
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

/** For tests, whose few jobs then pass each limit. */
export const SMALL_STEPS: StepLimits = {
  items: 1,
  links: 2,
  jobs: 3,
  jobsInRequest: 6,
  named: 2,
  waitMs: 1,
  parking: { jobs: { shared: 4, most: 2 }, retrying: 20, turns: 2 },
}
