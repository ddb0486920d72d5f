/** Returns the name of the topic in which the scheduled jobs of a queue wait. */
export function queueLogNameOf(queue: string): string {
  return `${queue}.scheduled`
}

/** The name of a dead-letter queue begins with this, unless the cluster has another prefix. */
export const DEFAULT_DEAD_LETTER_PREFIX = 'dlq.'
