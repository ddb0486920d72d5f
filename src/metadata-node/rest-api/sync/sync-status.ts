import { DmqError } from 'dmq-wire/base/errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { callNode } from 'dmq-wire/rest/client/call'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { compareCopies } from '../../controller/sync/consistency.ts'
import type { Subscriber } from '../../controller/sync/subscriber.ts'
import type { VoterStatus } from '../../raft/status.ts'
import { type Context, metadataEndpoint } from '../context.ts'

const ASK_TIMEOUT_MS = 2_000

export const handleSyncStatus = metadataEndpoint(routes.syncStatus, context => {
  const { publisher } = context.controller.duties
  const { version, stateHash } = context.metadata.image
  const metadataNodes = membersOf(context).map(member => metadataNode(context, member))
  const storageNodes = publisher.subscribers().map(subscriber => storageNode(context, subscriber))
  return { controllerId: context.nodeId, version, stateHash, nodes: [...metadataNodes, ...storageNodes] }
})

export const handleSyncConsistency = metadataEndpoint(routes.syncConsistency, context =>
  compareCopies(
    context.metadata,
    context.controller.duties.publisher,
    membersOf(context).map(({ id }) => id),
    (nodeId, version) => askHash(context, nodeId, version),
  ),
)

function membersOf({ consensus }: Context): readonly VoterStatus[] {
  const { voters, learners } = consensus.status()
  return [...voters, ...learners]
}

async function askHash(context: Context, nodeId: number, version: number): Promise<string | null> {
  if (nodeId === context.nodeId) return context.metadata.hashes.at(version)
  const url = context.urlOf(nodeId)
  if (url === undefined) throw new DmqError('NO_CONTROLLER', `the address of node ${nodeId} is not known`)
  const node = { http: context.http, url, timeoutMs: ASK_TIMEOUT_MS + 500 }
  return (await callNode(node, routes.syncHash, { query: { version, timeoutMs: ASK_TIMEOUT_MS } })).stateHash
}

const NEVER = {
  session: false,
  pairedMetadataServiceId: null,
  lastPushAt: null,
  failures: 0,
  lastFailure: null,
  divergences: 0,
  lastDivergence: null,
}

/** Shows a metadata node. These nodes get the log itself: the controller knows how far their log is, and their last report. */
function metadataNode(context: Context, { id, known, contactAgeMs, ...voter }: VoterStatus) {
  const match = known ? voter.match : null
  const { image } = context.metadata
  const self = id === context.nodeId
  const report = context.controller.duties.reports.of(id)
  const version = self ? image.version : (report?.version ?? null)
  const agrees = self ? true : (report?.agrees ?? null)

  // The log may go further than the last version: some entries change no metadata.
  const hasAll = match !== null && match >= image.version
  const state =
    agrees === false ? 'DIVERGED' : hasAll ? 'IN_SYNC' : match === null ? 'UNKNOWN' : 'CATCHING_UP'

  return {
    ...NEVER,
    serviceType: 'METADATA',
    serviceId: id,
    url: context.urlOf(id) ?? null,
    version,
    stateHash: self ? image.stateHash : (report?.stateHash ?? null),
    state,
    lag: match === null ? null : Math.max(0, image.version - match),
    lastAckAt: !known || contactAgeMs === null ? null : Math.round(context.clock.epoch() - contactAgeMs),
  }
}

function storageNode({ metadata: { image }, links }: Context, subscriber: Readonly<Subscriber>) {
  const { broker, version, stateHash, lastPushAt, lastAckAt } = subscriber
  const { failures, lastFailure, divergences, lastDivergence } = subscriber
  return {
    serviceType: 'STORAGE',
    serviceId: broker.brokerId,
    url: httpUrl(broker.host, broker.port),
    version,
    stateHash,
    state: stateOf(subscriber, image.version),
    lag: version === null ? null : Math.max(0, image.version - version),
    session: links.of(broker.brokerId, broker.brokerEpoch) !== undefined,
    pairedMetadataServiceId: broker.pairedMetadataServiceId,
    lastPushAt,
    lastAckAt,
    failures,
    lastFailure,
    divergences,
    lastDivergence,
  }
}

function stateOf({ version, failures, repair }: Readonly<Subscriber>, newest: number): string {
  if (repair) return 'DIVERGED'
  if (failures > 0) return 'FAILING'
  if (version === null) return 'UNKNOWN'
  return version < newest ? 'CATCHING_UP' : 'IN_SYNC'
}
