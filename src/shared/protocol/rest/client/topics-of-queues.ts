import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { EVERY } from 'dmq-wire/security/acl'
import { QUEUE_TOPIC } from '../../../metadata/topic-config.ts'

type Described = { readonly config: Readonly<Record<string, string>> }

/** Resolves with the topic of each queue that reads one with another name, since its workers need READ there. */
export async function topicsOfQueues(
  queues: readonly string[],
  describe: (topic: string) => Promise<Described | null>,
): Promise<Map<string, string>> {
  const topics = new Map<string, string>()
  for (const queue of new Set(queues.filter(name => !name.endsWith(EVERY)))) {
    const topic = (await describe(queueLogNameOf(queue)))?.config[QUEUE_TOPIC]
    if (topic) topics.set(queue, topic)
  }
  return topics
}
