import { DmqError } from 'dmq-wire/base/errors'
import { hostFault, hostPort, isEveryAddress } from 'dmq-wire/base/node-address'
import { Answer } from '../../../shared/http/answer.ts'
import type { BrokerRegistration } from '../../../shared/metadata/broker.ts'
import type { RecoveryProof } from '../../../shared/metadata/commands/register-broker.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { REPLACES_EPOCH, type RegisterBrokerBody } from '../../../shared/protocol/rest/schemas.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { knownBroker } from '../../insight/overview/broker-view.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'

export const handleRegisterBroker = metadataEndpoint(routes.registerBroker, async (context, call) => {
  const { body } = call
  assertSameCluster(context, body)
  assertReachable(body)
  const isNew = await context.controller.duties.brokers
    .register(registrationOf(body), { ...proofOf(body), ...replacedIn(call.headers) }, writeOf(context, call))
    .catch(error => {
      if (call.sender !== undefined && error instanceof DmqError && error.details?.isRunning === true)
        context.strangers.refused(
          call.sender,
          `broker ${body.brokerId} answers at ${hostPort(String(error.details.host), Number(error.details.port))}, as another process`,
        )
      throw error
    })
  if (body.incarnationId != null) context.strangers.admitted(body.incarnationId)
  return new Answer(isNew ? 201 : 200, knownBroker(context, body.brokerId))
})

/** Refuses a storage node that holds data of another cluster: it must not be mixed with this one. */
function assertSameCluster({ consensus }: Context, { brokerId, clusterId }: RegisterBrokerBody): void {
  const ours = consensus.status().clusterId
  if (clusterId === undefined || ours === null || clusterId === ours) return
  throw new DmqError(
    'CLUSTER_ID_MISMATCH',
    `broker ${brokerId} holds data of cluster ${clusterId}, this is cluster ${ours}. ` +
      'Start it with the services.json of its own cluster, or with an empty data directory.',
  )
}

/** Clients and other nodes are told these addresses. */
function assertReachable({ host, listeners = [] }: RegisterBrokerBody): void {
  const bad = [host, ...listeners.map(listener => listener.host)].find(isEveryAddress)
  if (bad !== undefined)
    throw new DmqError('INVALID_REQUEST', `the host ${JSON.stringify(bad)} ${hostFault(bad)}`)
}

function proofOf({ previousBrokerEpoch, damaged }: RegisterBrokerBody): RecoveryProof {
  return { previousBrokerEpoch: previousBrokerEpoch ?? null, ...(damaged === undefined ? {} : { damaged }) }
}

function replacedIn(headers: Call['headers']): Pick<RecoveryProof, 'replacesEpoch'> {
  const given = headers[REPLACES_EPOCH]
  if (given === undefined) return {}
  if (/^\d{1,15}$/.test(String(given))) return { replacesEpoch: Number(given) }
  throw new DmqError(
    'INVALID_REQUEST',
    `DMQ-Replaces-Epoch is ${JSON.stringify(String(given).slice(0, 40))}; a broker epoch is expected`,
  )
}

function registrationOf(body: RegisterBrokerBody): BrokerRegistration {
  return {
    brokerId: body.brokerId,
    host: body.host,
    port: body.port,
    rack: body.rack ?? null,
    ...(body.hostId === undefined || body.hostId === body.brokerId ? {} : { hostId: body.hostId }),
    resources: body.resources ?? {},
    listeners: body.listeners ?? [],
    incarnationId: body.incarnationId ?? null,
    pairedMetadataServiceId: body.pairedMetadataServiceId ?? null,
  }
}
