import { createServer } from 'node:http'
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import { hostPort, type NodeAddress } from 'dmq-wire/base/node-address'
import { HTTP_SOCKETS, listenAtAll } from '../../shared/io/listen.ts'
import { type Probed, probe } from './probe.ts'

/** Shorter than the timeouts of the chart's probes, so that a node that hangs is named. */
const TIMEOUT_MS = 4_000

export type ProbedNodes = {
  readonly storage: readonly Probed[]
  /** Null: this server is no voter. */
  readonly metadata: Probed | null
}

/** Each path of a node's health, and whether all storage nodes must agree. A server lives while one of them does: a restart would take the others down too. */
const NEEDS_ALL: ReadonlyMap<string, boolean> = new Map([
  ['/health/live', false],
  ['/health/ready', true],
  ['/health/in-sync', true],
])

/** Answers health probes for all nodes of a server, since Kubernetes asks only one port. It tells what they tell without a login. */
export async function serveHealth(
  { host, port }: NodeAddress,
  { storage, metadata }: ProbedNodes,
): Promise<void> {
  const server = createServer(async (request, response) => {
    const path = request.url!.split('?')[0]!
    const needsAll = NEEDS_ALL.get(path)
    if (needsAll === undefined) return void response.writeHead(404).end()
    // The readiness of a metadata node depends on the quorum, so it is only asked whether it lives.
    const [metadataFault, ...storageFaults] = await Promise.all([
      metadata === null ? null : probe(metadata, '/health/live', TIMEOUT_MS),
      ...storage.map(node => probe(node, path, TIMEOUT_MS)),
    ])
    const reasons = [metadataFault, ...storageFaults].filter(fault => fault !== null)
    const isWell = needsAll ? reasons.length === 0 : metadataFault === null && storageFaults.includes(null)
    response.writeHead(isWell ? 200 : 503, { 'content-type': 'application/json' })
    response.end(JSON.stringify({ status: isWell ? 'ready' : 'not ready', reasons }))
  })
  await listenAtAll(server, { host, port }, { sockets: HTTP_SOCKETS }).catch(error => {
    throw new FatalError(
      `cannot listen at ${hostPort(host, port)} (${messageOf(error)}). Give another --health-port`,
    )
  })
}
