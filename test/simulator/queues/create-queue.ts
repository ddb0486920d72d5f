import { QUEUES_SUBSCRIBE, supports } from '../../../src/shared/metadata/features.ts'
import type { BrokerRun } from '../brokers/run.ts'

export type Config = Readonly<Record<string, string>>

export const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'

export function servesQueues({ operator: { image } }: BrokerRun): boolean {
  return image !== null && supports(image.cluster, QUEUES_SUBSCRIBE)
}

/** Waits for the level that queues need, and asks until the creation is confirmed. The queue has dead letters only if `own` says so. */
export async function createQueue(run: BrokerRun, name: string, own: Config): Promise<void> {
  const body = { name, config: { [DEAD_LETTER_TOPIC]: '', ...own } }
  for (; ; await run.sleep(200)) {
    if (!servesQueues(run)) continue
    const answer = await run.operator.ask('POST', '/queues', body)
    run.trace.note(0, 'queue', () => `${name} -> ${JSON.stringify(answer)}`)
    if (answer !== null && answer.status < 300) return
  }
}
