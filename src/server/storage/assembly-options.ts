import { SMALL_STEPS, USUAL_STEPS } from '../../storage-node/jobs/store/step-limits.ts'
import type { NodeSetup } from '../node-setup.ts'
import type { Options } from '../options/options.ts'
import type { AssemblyOptions } from './assembly-parts.ts'
import type { KafkaServerOptions } from './kafka-server.ts'
import type { MemoryBudgets } from './memory-budgets.ts'
import { refuseUnnamedHost } from './shared-machine.ts'

/** Translates the options of `dmq storage`. */
export function assemblyOptionsOf(
  options: Options,
  { services, self, folder }: NodeSetup,
  budgets: MemoryBudgets,
  login: NonNullable<KafkaServerOptions['login']>,
): AssemblyOptions {
  const hostId = options.hostId ?? self.hostId
  if (hostId === undefined) refuseUnnamedHost(self, services.storage)
  return {
    self: {
      brokerId: self.id,
      host: self.host,
      port: options.port ?? self.port,
      rack: options.rack ?? self.rack,
      hostId,
      pairedMetadataServiceId: self.pairedId,
      pairTimeoutMs: options.pairTimeoutMs!,
      heartbeatIntervalMs: options.heartbeatMs!,
      folder,
    },
    services,
    freeBytesMin: options.freeBytesMin!,
    broker: { keyBytes: budgets.keyBytes, retentionCheckMs: options.retentionCheckMs! },
    tiers: { cacheBytes: budgets.tierCacheBytes },
    coordinators: {
      groupDelayMs: options.groupDelayMs!,
      groupHeartbeatMs: options.groupHeartbeatMs!,
      coordinatedMax: budgets.coordinatedMax,
      jobBytesMax: budgets.jobBytes,
    },
    jobs: {
      ...budgets,
      checksInvariants: options.checksJobStore === 'true',
      steps: options.hasSmallJobSteps === 'true' ? SMALL_STEPS : USUAL_STEPS,
    },
    schemaBytesMax: budgets.schemaBytes,
    kafka: {
      login,
      createsTopics: options.autoCreateTopics === 'true',
      budgets,
      sendsFiles: options.sendfile === 'true',
    },
  }
}
