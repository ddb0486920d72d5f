/** Returns the name of the topic in which the scheduled jobs of a queue wait. */
export function scheduleNameOf(queue: string): string {
  return `${queue}.scheduled`
}
