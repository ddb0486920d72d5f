// `dmq-queue/internal`: what `dmq-bullmq` of the same version builds on, and what `index.ts` is made of. It is no API, and has no types in the package.

export { checked, shown } from './checks.ts'
export { ClusterConnection } from './connection.ts'
export { invalid, QueueError, textOf } from './errors.ts'
export { Reject, Retry, WaitFor } from './handler-errors.ts'
export { parsed, textIn, valueIn } from './job-value.ts'
export { isOutage, JobCalls, succeeded, throughOutages } from './jobs/job-calls.ts'
export { Nodes } from './nodes.ts'
export { CHANGE_MS, createQueue } from './queue-control.ts'
export type { Patience } from './sender.ts'
