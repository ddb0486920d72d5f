const NOTHING_COUNTED = {
  delivered: 0,
  accepted: 0,
  released: 0,
  rejected: 0,
  expired: 0,
  died: 0,
  deleted: 0,
  removed: 0,
  postponed: 0,
}

/** Counts of what has happened to jobs. */
export type JobCounters = typeof NOTHING_COUNTED

export function newJobCounters(): JobCounters {
  return { ...NOTHING_COUNTED }
}
