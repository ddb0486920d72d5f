import type { SnapshotOptions } from '../../metadata-node/consensus/snapshots.ts'
import type { RaftOptions } from '../../metadata-node/raft/options.ts'
import type { Random } from '../../shared/io/random.ts'
import type { NodeSetup } from '../node-setup.ts'
import type { Options } from '../options/options.ts'

const KIB = 1024
const MIB = 1024 * KIB

/** Returns the options of Raft: those that an operator may set, and bounds that nobody has to set. */
export function raftOptions(
  options: Options,
  { services, self, identity }: NodeSetup,
  random: Random,
): RaftOptions & SnapshotOptions {
  return {
    id: self.id,
    uuid: identity.directoryUuid,
    configuredVoters: services.metadata.map(service => service.id),
    newClusterId: random.uuid(),
    ...(options.heldClusterId !== null && { heldClusterId: options.heldClusterId }),
    ...(options.autoJoin === 'true' && {
      autoJoin: { host: self.host, port: self.port, replaceDelayMs: options.voterReplaceDelayMs! },
    }),
    electionTimeoutMs: services.electionTimeoutMs ?? options.electionTimeoutMs!,
    electionJitterMs: options.electionJitterMs!,
    heartbeatIntervalMs: options.raftHeartbeatMs!,
    commitNoticeDelayMs: 2,
    appendBytesMax: 256 * KIB,
    inflightCountMax: 256,
    inflightBytesMax: 4 * MIB,
    uncommittedBytesMax: 64 * MIB,
    tailBytesMax: 16 * MIB,
    snapshotPartBytes: 512 * KIB,
    snapshotBytesMin: options.snapshotBytes!,
    readsMax: 10_000,
    random: random.fraction,
  }
}
