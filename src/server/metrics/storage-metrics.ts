import { Exposition } from '../../shared/base/exposition.ts'
import type { RequestMeasures } from '../../shared/http/request-measures.ts'
import type { StorageNode } from '../../storage-node/node/storage-node.ts'
import { VERSION } from '../version.ts'
import { nodeMetrics } from './node.ts'
import { nodeProcessMetrics } from './node-process.ts'
import { requestMetrics } from './requests.ts'
import { storageNodeMetrics } from './storage-node.ts'

/** Returns all metrics of a storage node. */
export function storageMetrics(id: number, node: StorageNode, requests: RequestMeasures): Exposition {
  const exposition = new Exposition()
  nodeMetrics(exposition, { id, kind: 'storage', version: VERSION }, () => node.readiness())
  storageNodeMetrics(exposition, node)
  requestMetrics(exposition, requests)
  exposition.gauge(
    {
      name: 'dmq_http_call_streams',
      help: 'Open streams on which the queue library sends its calls. Each call counts as an HTTP request.',
    },
    () => requests.streams,
  )
  nodeProcessMetrics(exposition)
  return exposition
}
