import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { DmqError, ERRORS } from 'dmq-wire/base/errors'
import { CALL_STREAM, STREAMED_ROUTES } from 'dmq-wire/rest/call-frames'
import { RAW_VALUES_HEADER, RAW_VALUES_TYPE } from 'dmq-wire/rest/raw-values'
import { type Caller, isAnonymous, userNameOf } from 'dmq-wire/security/caller'
import type { FastifyInstance } from 'fastify'
import type { AppOptions } from '../../http/app.ts'
import { foreignPageFault } from '../../http/foreign-pages.ts'
import { problemOf } from '../../http/problem.ts'
import { connectionsMax } from '../../io/descriptors.ts'
import { refuse } from '../../io/upgrade-refusal.ts'
import type { Endpoint } from '../endpoint.ts'
import { type CallersParts, callerOfStream, cutOff } from '../rights/callers.ts'
import type { Guard } from '../rights/key-proof.ts'
import { ServedStream, type StreamLogin, type StreamParts } from './served-stream.ts'
import { StreamedEndpoint } from './streamed-endpoint.ts'
import { UnfinishedFrames } from './unfinished-frames.ts'

/** The list of clients without TLS or a login needs no more exact times. */
const NOTE_EVERY_MS = 1_000

export type CallStreamsParts = CallersParts &
  Pick<AppOptions, 'metadataVersion' | 'onBug' | 'ownHosts' | 'requests'> &
  Pick<StreamParts, 'clock'> & {
    /** Default: half of the connections that the port takes, since a stream is not closed to make space for another client. */
    readonly streamsMax?: number
  }

/** Serves the endpoints for jobs, which must be mounted already, also on connections that are upgraded to streams of calls. */
export function serveCallStreams<Context extends Guard>(
  app: FastifyInstance,
  all: readonly Endpoint<Context>[],
  context: Context,
  parts: CallStreamsParts,
): void {
  const { security, requests, streamsMax = connectionsMax() / 2 } = parts
  const streamed = all.filter(({ name }) => STREAMED_ROUTES.has(name))
  const endpoints = new Map(
    streamed.map(one => [one.name, new StreamedEndpoint(one, context, app, requests)]),
  )
  const streamParts: StreamParts = { ...parts, endpoints, unfinished: new UnfinishedFrames() }

  const accept = async (request: IncomingMessage, socket: Socket, head: Buffer): Promise<void> => {
    const fault = foreignPageFault(request, parts.ownHosts) ?? protocolFault(request)
    if (fault !== undefined) throw fault
    if (requests.streams >= streamsMax)
      throw new DmqError('OVERLOADED', `${requests.streams} streams of calls are open; send plain requests`)
    requests.streams += 1
    socket.once('close', () => (requests.streams -= 1))

    const caller = await callerOfStream(request, parts)
    if (socket.destroyed) return
    socket.once(
      'close',
      security.serving(caller, () => cutOff(socket, caller, parts.onClosing)),
    )
    const hasRawValues = request.headers[RAW_VALUES_HEADER] !== undefined
    socket.write(
      `HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: ${CALL_STREAM.protocol}\r\n${hasRawValues ? `${RAW_VALUES_HEADER}: ${RAW_VALUES_TYPE}\r\n` : ''}\r\n`,
    )
    new ServedStream(socket, head, loginOf(parts, caller, request), streamParts, hasRawValues)
  }

  app.server.on('upgrade', (request, socket, head) => {
    if (request.url !== CALL_STREAM.path || socket.destroyed) return
    accept(request, socket as Socket, head).catch(error => {
      const { code, message } = problemOf(error)
      if (code === 'INTERNAL') parts.onBug(error, { method: 'GET', url: CALL_STREAM.path })
      refuse(socket as Socket, message, code, ERRORS[code].status)
    })
  })
}

function protocolFault({ headers: { upgrade } }: IncomingMessage): DmqError | undefined {
  if (upgrade === CALL_STREAM.protocol) return undefined
  const given = JSON.stringify(upgrade?.slice(0, 100))
  return new DmqError('INVALID_REQUEST', `the header Upgrade is ${given}; expected ${CALL_STREAM.protocol}`)
}

function loginOf(
  { security, clock }: CallStreamsParts,
  caller: Caller,
  { headers }: IncomingMessage,
): StreamLogin {
  const { mode } = security
  const credentialsVersion = caller.credentialsVersion ?? security.versionOf(userNameOf(caller.principal))
  // A login is ignored for as long as the cluster has no users.
  const wasIgnored =
    isAnonymous(caller) && headers.authorization !== undefined && security.table.users.size === 0
  let notedAt = Number.NEGATIVE_INFINITY
  return {
    caller,
    holds() {
      if (security.mode !== mode || (wasIgnored && security.table.users.size > 0)) return false
      if (!security.holds({ caller, credentialsVersion })) return false
      if (clock.monotonic() - notedAt < NOTE_EVERY_MS) return true
      notedAt = clock.monotonic()
      security.audit.served(caller)
      return true
    },
  }
}
