import { DmqError, remedied } from 'dmq-wire/base/errors'
import { Answer } from '../../shared/http/answer.ts'
import type { Random } from '../../shared/io/random.ts'
import type { MetadataProcess } from '../../shared/protocol/rest/node-schemas.ts'
import type { NodeReport } from '../../shared/protocol/rest/security-schemas.ts'
import { type Call, endpointsOf } from '../../shared/rest/endpoint.ts'
import type { Guard } from '../../shared/rest/rights/key-proof.ts'
import type { BrokerLinks } from '../controller/brokers/broker-links.ts'
import type { ClusterMonitor } from '../insight/overview/cluster-monitor.ts'
import type { NodeParts } from '../insight/overview/node-parts.ts'
import type { SingleSignOn } from './security/single-sign-on.ts'

/** Everything that the endpoints of a metadata node work with. */
export type Context = NodeParts &
  Guard & {
    /** Returns this node, and the other members of its quorum. */
    readonly processes: () => MetadataProcess[]
    /** Left out: people cannot log in at an issuer. */
    readonly singleSignOn?: SingleSignOn
    /** What this node has for TLS and for Kafka's clients. */
    readonly equipment: () => Pick<NodeReport, 'certificate' | 'listeners'>
    readonly links: BrokerLinks
    readonly random: Pick<Random, 'uuid'>
    /** The oldest Raft protocol that a connected metadata node speaks; null while none is connected. */
    readonly oldestProtocol: () => number | null
    /** Time to wait for a commit or a version when the request does not say. */
    readonly timeoutMs: number
  }

export const metadataEndpoint = endpointsOf<Context>()

export type MonitorContext = Context & { readonly monitor: ClusterMonitor }
export const monitorEndpoint = endpointsOf<MonitorContext>()

/** Waits until this node is as fresh as the reader asked. Throws VERSION_TIMEOUT and NO_CONTROLLER. */
export async function awaitFreshness(
  context: Context,
  query: { minVersion?: number; consistency?: 'local' | 'linearizable'; timeoutMs?: number },
): Promise<void> {
  const timeoutMs = query.timeoutMs ?? context.timeoutMs
  if (query.consistency === 'linearizable') await context.consensus.readIndex(timeoutMs)
  if (query.minVersion === undefined) return
  if (await context.metadata.reached(query.minVersion, timeoutMs)) return
  const { version } = context.metadata.image
  throw new DmqError(
    'VERSION_TIMEOUT',
    `version ${query.minVersion} was not reached within ${timeoutMs} ms; this node has version ${version}`,
  )
}

/** Marks an answer that depends on the image alone. Returns a 304 if the client has this answer already, else null. */
export function notModified(context: Context, call: Call): Answer | null {
  const tag = `"${context.metadata.image.version}"`
  call.setHeader('etag', tag)
  // What a version shows depends on the caller's rights, and a browser keeps its cache from one login to the next.
  call.setHeader('vary', 'authorization, cookie')
  const given = call.headers['if-none-match'] as string | undefined
  if (given === undefined) return null
  const isKnown =
    given === '*' || given.split(',').some(candidate => candidate.trim().replace(/^W\//, '') === tag)
  return isKnown ? new Answer(304) : null
}

/** Throws VERSION_CHANGED if a write is for a plan that is out of date. */
export function assertVersion(
  { metadata: { image } }: Context,
  { ifVersion }: { readonly ifVersion?: number },
): void {
  if (ifVersion === undefined || ifVersion === image.version) return
  const fact = `the plan is about version ${ifVersion}, and the metadata has version ${image.version}; nothing was done.`
  throw new DmqError('VERSION_CHANGED', ...remedied(fact, 'Make the plan again.'))
}
