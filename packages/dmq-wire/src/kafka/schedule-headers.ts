/** The headers of a record in a schedule. Its key is the id of the job, and a null value cancels that. */
export const SCHEDULE_HEADERS = {
  /** Epoch milliseconds, or ISO 8601 with a zone. */
  deliverAt: 'dmq-deliver-at',
  /** Counts from the time at which the record is appended. */
  delay: 'dmq-delay-ms',
  /** The key that the record gets in its target. */
  key: 'dmq-key',
  /** The record has its id in this header when it reaches its target. */
  id: 'dmq-job-id',
  /** It also gets a name for this run, which a duplicate has too and a later job with that id has not, and the time at which it was due. */
  runId: 'dmq-run-id',
  dueAt: 'dmq-due-at',
  /** JSON that only the leader of the schedule writes, for unique and repeating jobs. */
  state: 'dmq-schedule-state',
} as const
