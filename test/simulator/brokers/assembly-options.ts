import type { AssemblyOptions } from '../../../src/server/storage/assembly-parts.ts'
import { SMALL_STEPS, USUAL_STEPS } from '../../../src/storage-node/jobs/store/step-limits.ts'
import { hostOf, METADATA_PORT, metadataUrl, STORAGE_PORT } from './addresses.ts'
import { type BrokerMachine, DATA_FOLDER } from './broker-machine.ts'
import type { BrokerPlan } from './plan.ts'

export const FREE_BYTES_MIN = 1_000_000
export const SCHEDULED_MAX = 10_000

type Cluster = { readonly plan: BrokerPlan; readonly metadataIds: readonly number[]; readonly offset: number }

/** Returns the options of a storage node by the plan of its run. */
export function assemblyOptionsOf(
  { id, rack, chance }: BrokerMachine,
  { plan, metadataIds, offset }: Cluster,
): AssemblyOptions {
  const { limits, budgets, spareRows } = plan
  const storage = plan.brokers
  return {
    self: {
      brokerId: id,
      host: hostOf(offset + id),
      port: STORAGE_PORT,
      rack,
      hostId: storage.find(broker => broker.id === id)?.hostId,
      pairedMetadataServiceId: chance.pick([null, chance.pick(metadataIds)]),
      heartbeatIntervalMs: plan.heartbeatMs,
      folder: DATA_FOLDER,
    },
    services: {
      storage,
      metadata: metadataIds.map(nodeId => ({
        id: nodeId,
        url: metadataUrl(offset + nodeId),
        host: hostOf(offset + nodeId),
        port: METADATA_PORT,
      })),
    },
    freeBytesMin: FREE_BYTES_MIN,
    broker: limits.broker,
    tiers: plan.tier?.limits ?? {},
    coordinators: {
      groupDelayMs: 0,
      groupHeartbeatMs: 5_000,
      jobBytesMax: budgets?.jobBytes,
      ...limits.coordinators,
    },
    jobs: {
      jobBytes: 2 ** 24,
      jobBatchBytes: 2 ** 20,
      scheduledMax: SCHEDULED_MAX,
      checksInvariants: true,
      steps: { ...USUAL_STEPS, parking: SMALL_STEPS.parking },
      ...budgets,
      ...(spareRows !== undefined && { spareRows }),
    },
    schemaBytesMax: 2 ** 30,
    kafka: {
      createsTopics: false,
      sendsFiles: false,
      budgets: { requestBytes: limits.server.memoryBytesMax, fetchedPartitions: limits.fetchedPartitions },
    },
  }
}
