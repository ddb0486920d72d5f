// It stands apart from the schemas, so that a worker loads no schema library.

/** The most jobs in one response, and in each list of acknowledgements. */
export const JOBS_MAX = 1_000
