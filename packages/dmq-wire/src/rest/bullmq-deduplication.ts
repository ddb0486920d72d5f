// The notes of BullMQ's deduplication. The key is a note that has the id of its job.

const KEY = 'deduplication '

export function deduplicationNoteName(deduplicationId: string): string {
  return `${KEY}${deduplicationId}`
}

export function parseDeduplicationId(noteName: string): string | null {
  return noteName.startsWith(KEY) ? noteName.slice(KEY.length) : null
}

/** Has the job that is added when the active one with this key has finished. */
export function successorNoteName(deduplicationId: string): string {
  return `successor ${deduplicationId}`
}
