import type { Controller } from '../../metadata-node/controller/controller.ts'
import type { MetadataNode } from '../../metadata-node/node/metadata-node.ts'
import { Exposition } from '../../shared/base/exposition.ts'
import type { RequestMeasures } from '../../shared/http/request-measures.ts'
import type { Readiness } from '../../shared/rest/operations/endpoint.ts'
import { VERSION } from '../version.ts'
import { consensusMetrics } from './consensus.ts'
import { controllerMetrics } from './controller.ts'
import { freeSpaceMetrics } from './free-space.ts'
import type { LeadershipWatch } from './leadership-watch.ts'
import { imageMetrics } from './metadata-image.ts'
import { nodeMetrics } from './node.ts'
import { nodeProcessMetrics } from './node-process.ts'
import { quorumMetrics } from './quorum.ts'
import { requestMetrics } from './requests.ts'

type Watched = {
  readonly id: number
  readonly node: MetadataNode
  readonly controller: Controller
  readonly leaderships: LeadershipWatch
  readonly requests: RequestMeasures
  readonly readiness: () => Readiness
}

/** Returns all metrics of a metadata node. */
export function metadataMetrics(watched: Watched): Exposition {
  const { id, node, controller, leaderships, requests, readiness } = watched
  const { consensus, metadata, freeSpace } = node
  const exposition = new Exposition()

  nodeMetrics(exposition, { id, kind: 'metadata', version: VERSION }, readiness)
  quorumMetrics(exposition, { consensus, leaderships, isConnected: peer => node.isConnected(peer) })
  consensusMetrics(exposition, consensus.measures)
  freeSpaceMetrics(exposition, freeSpace)
  imageMetrics(exposition, () => metadata.image)
  controllerMetrics(exposition, controller, () => metadata.image.version)
  requestMetrics(exposition, requests)
  nodeProcessMetrics(exposition)

  return exposition
}
