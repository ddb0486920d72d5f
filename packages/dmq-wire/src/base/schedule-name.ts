/** Returns the name of the topic in which the scheduled jobs of a queue wait. */
export function scheduleNameOf(queue: string): string {
  return `${queue}.scheduled`
}

/** The name of a dead-letter queue begins with this, unless the cluster has another prefix. */
export const USUAL_LETTER_PREFIX = 'dlq.'
