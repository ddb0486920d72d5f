import type { Exposition } from '../../shared/base/exposition.ts'
import type { Records } from '../../storage-node/records/records.ts'
import type { AssembledNode } from '../storage/assembly.ts'
import { coordinatorMetrics } from './coordinators.ts'
import { kafkaMetrics, recordsMetrics } from './kafka.ts'
import { partitionLogMetrics } from './partition-logs.ts'
import { deliveryMetrics } from './queues.ts'
import { registryMetrics } from './registry.ts'
import { tierMetrics } from './tiers.ts'
import { upkeepMetrics } from './upkeep.ts'

/** Adds the metrics of all modules of a storage node. */
export function moduleMetrics(
  scrape: Exposition,
  { broker, health, coordinators, registry, jobs, kafka }: AssembledNode,
  records: Records,
): void {
  recordsMetrics(scrape, records)
  partitionLogMetrics(scrape, broker)
  tierMetrics(scrape, broker)
  upkeepMetrics(scrape, { broker, records, health })
  coordinatorMetrics(scrape, coordinators)
  registryMetrics(scrape, registry)
  deliveryMetrics(scrape, jobs)
  kafkaMetrics(scrape, kafka)
}
