import { DmqError } from 'dmq-wire/base/errors'
import type { AnswerOf, Sendable } from 'dmq-wire/rest/route'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { CallOf } from '../../../shared/rest/endpoint.ts'
import { heardAt } from '../../insight/overview/broker-view.ts'
import { drainReport } from '../../insight/servers/drain-state.ts'
import { assertVersion, awaitFreshness, type Context, metadataEndpoint } from '../context.ts'
import { bytesLeftOn } from '../topics/logs.ts'
import { writeOf } from '../write.ts'

export const handleDrain = metadataEndpoint(routes.drain, (context, call) => setDrain(context, call, 'DRAIN'))

export const handleUndrain = metadataEndpoint(routes.undrain, (context, call) =>
  setDrain(context, call, null),
)

export const handleDecommission = metadataEndpoint(routes.decommission, (context, call) =>
  setDrain(context, call, 'DECOMMISSION'),
)

export const handleDescribeDrain = metadataEndpoint(routes.describeDrain, readProgress)

export const handleDescribeDecommission = metadataEndpoint(routes.describeDecommission, readProgress)

type Progress = Sendable<AnswerOf<typeof routes.drain>>

async function setDrain(
  context: Context,
  call: CallOf<typeof routes.drain>,
  mode: 'DRAIN' | 'DECOMMISSION' | null,
): Promise<Progress> {
  const { brokerId } = call.params
  assertNoFields(call.body)
  const { brokers, proposer } = context.controller.duties
  const write = writeOf(context, call)
  if (!proposer.isRepeat(write)) assertVersion(context, call.query)
  await brokers.drain(brokerId, mode, write)
  // Draining and counting are long turns if the broker holds very many replicas: other work comes between them.
  await nextTurn(context.clock)
  return progress(context, brokerId)
}

async function readProgress(
  context: Context,
  { params, query }: CallOf<typeof routes.describeDrain>,
): Promise<Progress> {
  await awaitFreshness(context, query)
  return progress(context, params.brokerId)
}

async function progress(context: Context, brokerId: number) {
  const { image } = context.metadata
  const broker = image.broker(brokerId)
  if (broker === undefined) throw new DmqError('UNKNOWN_BROKER', `broker ${brokerId} is not registered`)
  const found = drainReport(image, broker, heardAt(context))
  const bytesLeft = found.mode === 'DECOMMISSION' ? await bytesLeftOn(context, brokerId) : null
  return { ...found, bytesLeft: found.done ? 0 : bytesLeft }
}

/** Throws if the body has fields: the path says everything. */
function assertNoFields(body: unknown): void {
  if (body === undefined || body === null) return
  if (typeof body !== 'object' || Array.isArray(body))
    throw new DmqError('INVALID_REQUEST', 'body must be object, or absent')
  const [name] = Object.keys(body)
  if (name !== undefined)
    throw new DmqError('INVALID_REQUEST', `body: unknown field ${JSON.stringify(name)}; no field is expected`)
}
