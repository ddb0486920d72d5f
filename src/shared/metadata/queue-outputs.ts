// The topics to which the jobs of a queue have published. A copy that took the queue's log further than those would have completed jobs
// without their events.

import { QUEUE_OUTPUTS } from './topic-config.ts'

const ALL = '*'
/** Of the config's value. */
const LENGTH_MAX = 2_000

type Config = Readonly<Record<string, string | undefined>>

export function isOutputOf({ [QUEUE_OUTPUTS]: outputs }: Config, topic: string): boolean {
  return outputs === ALL || outputs?.split(',').includes(topic) === true
}

/** Returns the value of the config with one more topic. */
export function outputsWith({ [QUEUE_OUTPUTS]: outputs }: Config, topic: string): string {
  const longer = outputs ? `${outputs},${topic}` : topic
  return outputs === ALL || longer.length > LENGTH_MAX ? ALL : longer
}
