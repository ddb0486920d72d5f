/**
 * The factor by which the nodes of a test stretch their timeouts: of commits, logins, and requests to each other and to a bucket.
 * `npm test` sets it. Benchmarks and soaks run with the timeouts that users have.
 */
export const TIMEOUT_FACTOR = process.env.DMQ_TEST_TIMEOUT_FACTOR ?? '1'
