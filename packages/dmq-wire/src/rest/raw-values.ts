// The data of jobs follows the JSON of a call as bytes. So nobody escapes or parses it between sender and worker.
//
//   JSON  0x00  value of the first job  0x00  value of the second  ...
//
// The JSON has "" in its place. An empty value there means that the JSON has the real one, as for data that is no text or has a zero byte.

/** Both ends send this header with the upgrade. An end that lacks it gets only JSON. */
export const RAW_VALUES_HEADER = 'dmq-raw-values'
/** The type of such a body in a plain request. A node that takes it gives this as the value of that header. */
export const RAW_VALUES_TYPE = 'application/x-dmq-raw-values'
export const SEPARATOR = '\0'

type Job = { value: unknown }
type JobsIn = (body: unknown) => readonly Job[]

/** By the names of the routes: the jobs of a request, and those of a response, in the order of their values. */
export const JOBS_SENT: Readonly<Record<string, JobsIn>> = {
  changeTrackedJobs: body => (body as { changes: { add?: Job }[] }).changes.flatMap(({ add }) => add ?? []),
}

export const JOBS_RECEIVED: Readonly<Record<string, JobsIn>> = {
  changeTrackedJobs: body =>
    (body as { results: { taken?: { jobs: Job[] } }[] }).results.flatMap(({ taken }) => taken?.jobs ?? []),
  receiveJobs: body => (body as { records: Job[] }).records,
}

/** Returns where the JSON of a body ends. */
export function jsonEndIn(body: Buffer): number {
  const end = body.indexOf(0)
  return end < 0 ? body.length : end
}

/** Puts the values that follow the JSON into its jobs. Returns false if they are not as many as those. */
export function attachValues(
  jobs: readonly Job[],
  body: Buffer,
  jsonEnd: number,
  read: (from: number, end: number) => unknown,
): boolean {
  let at = jsonEnd
  for (const job of jobs) {
    if (at === body.length) return false
    const next = body.indexOf(0, at + 1)
    const end = next < 0 ? body.length : next
    if (end > at + 1) job.value = read(at + 1, end)
    at = end
  }
  return at === body.length
}
