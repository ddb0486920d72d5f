import type { Clock } from '../../shared/io/clock.ts'
import type { ClusterKey } from '../../shared/io/cluster-key.ts'
import type { NodeReport } from '../../shared/protocol/rest/security-schemas.ts'
import { endpointsOf } from '../../shared/rest/endpoint.ts'
import type { Guard } from '../../shared/rest/rights/key-proof.ts'
import type { Security } from '../../shared/security/security.ts'
import type { LeaderFigures } from '../broker/leader-figures.ts'
import type { LocalPartition } from '../broker/local-partition.ts'
import type { Coordinators } from '../coordinators/coordinators.ts'
import type { RecordAccess } from '../jobs/views/record-access.ts'
import type { RecentVersions } from '../node/recent-versions.ts'
import type { StorageNode } from '../node/storage-node.ts'
import type { Registry } from '../registry/registry.ts'

/** Everything that the endpoints of a storage node work with. */
export type StorageContext = Pick<Guard, 'checkSender'> &
  RecordAccess & {
    readonly node: StorageNode
    readonly key: ClusterKey
    readonly security: Security
    /** What this node has for TLS and for Kafka's clients. */
    readonly equipment: () => Pick<NodeReport, 'certificate' | 'listeners'>
    readonly clock: Clock
    /** Null: this node has no replica of the partition. */
    readonly logOf: (topicId: string, partition: number) => LocalPartition | null
    readonly coordinators: Coordinators
    readonly registry: Registry
    /** May fail without a word. The caller asks again. */
    readonly createAuditTopic: () => Promise<void>
    /** Returns why the metadata node of this server does not vote. Left out: the server has none. */
    readonly whyNoVoter?: () => Promise<string | null>
    readonly recordsBytes: () => number
    readonly figures: LeaderFigures
    readonly recentVersions: RecentVersions
  }

export const storageEndpoint = endpointsOf<StorageContext>()

/** Null: this node does not lead the partition, or does not know yet what earlier leaders have committed. */
export function ledHere(
  { node, logOf }: StorageContext,
  { topic, partition }: { readonly topic: string; readonly partition: number },
): LocalPartition | null {
  const topicId = node.image.topic(topic)?.id
  const hosted = topicId === undefined ? null : logOf(topicId, partition)
  return hosted?.isLeader === true && hosted.knowsCommitted ? hosted : null
}
