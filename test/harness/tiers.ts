import type { Reachable } from './kafka-cluster.ts'
import { until } from './until.ts'

/** Records of such a topic are uploaded and evicted within seconds. */
export const EVICTING = { 'remote.storage.enable': 'true', 'local.retention.ms': '500', 'retention.ms': '-1' }

/** Resolves when the leaders of a topic have all its records only in the bucket. `meanwhile` runs before each look. */
export async function allEvicted(
  cluster: Pick<Reachable, 'read'>,
  topic: string,
  meanwhile?: () => Promise<unknown>,
): Promise<void> {
  let logs: { localStartOffset?: number; endOffset: number }[] = []
  await until(
    () => `${topic} is evicted: ${JSON.stringify(logs.slice(0, 5))}`,
    async () => {
      await meanwhile?.()
      const { length } = (await cluster.read(`/topics/${topic}`)).body.partitions
      logs = (await cluster.read(`/topics/${topic}/logs`)).body.partitions ?? []
      return logs.length === length && logs.every(log => log.localStartOffset === log.endOffset)
    },
  )
}

/** Returns how many requests a storage node has sent to its bucket. */
export async function bucketRequests({ url }: { readonly url: string }): Promise<number> {
  const page = await (await fetch(`${url}/metrics`)).text()
  return Number(/^dmq_tier_requests_total\S* (\d+)/m.exec(page)![1])
}
