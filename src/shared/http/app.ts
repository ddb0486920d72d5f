import { DmqError, ERRORS, FatalError, messageOf } from 'dmq-wire/base/errors'
import { plainHost } from 'dmq-wire/base/node-address'
import { HEAD_BYTES_MAX } from 'dmq-wire/rest/named-path'
import { SEGMENT_LENGTH_MAX } from 'dmq-wire/rest/request'
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify'
import type { OnClosing } from '../io/closing.ts'
import { HTTP_SOCKETS, listenAtAll } from '../io/listen.ts'
import { isForRegistry, registryErrorOf } from '../protocol/rest/registry-errors.ts'
import { answerInTurn } from './answer-turns.ts'
import { ConnectionBound } from './connection-bound.ts'
import { foreignPageFault } from './foreign-pages.ts'
import { MalformedHttp } from './malformed-http.ts'
import { OpenApi } from './open-api.ts'
import type { OwnHosts } from './own-hosts.ts'
import { bodyOf, type Problem, problemOf } from './problem.ts'
import type { RequestMeasures } from './request-measures.ts'
import { endUpgradedOnClose } from './upgraded-connections.ts'
import { validatorFor } from './validation.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    isOfRegistry?: boolean
  }
}

export const BODY_BYTES_MAX = 1024 * 1024

export type AppOptions = {
  readonly title: string
  readonly version: string
  /** Version of the metadata, which every answer shows. */
  readonly metadataVersion: () => number
  readonly requests: RequestMeasures
  /** Names by which requests may call the node. */
  readonly ownHosts: OwnHosts
  /** Called when so many connections are open that one is closed for each new one. */
  readonly onCrowd: (connections: number) => void
  /** Called when a connection is closed for what its client has sent, or has not. */
  readonly onClosing?: OnClosing
  /** The paths whose connections can be upgraded; elsewhere, a client that offers an upgrade is answered in HTTP. */
  readonly upgradePaths?: readonly string[]
  /** Called for errors that are bugs of ours. */
  readonly onBug: (error: unknown, request: { method: string; url: string }) => void
  /** Adds what a client needs to know besides the error, such as where the controller is. */
  readonly onProblem?: (problem: Problem, reply: FastifyReply) => Problem
}

/** Replaces Fastify's own compilers, which would compile every schema, and load the code for that. */
const COMPILERS = {
  buildValidator:
    () =>
    ({ schema, httpPart }: { schema: unknown; httpPart?: string }) =>
      validatorFor(schema as object, httpPart!),
  buildSerializer: () => () => (body: unknown) => JSON.stringify(body),
}

/** An HTTP server with the rules that hold for every endpoint: one error shape, strict checks, limits, documentation. */
export async function createApp(options: AppOptions): Promise<FastifyInstance> {
  const { onClosing = () => {} } = options
  const malformed = new MalformedHttp(options.metadataVersion, onClosing)
  const showVersion = (reply: FastifyReply): void => {
    if (!reply.hasHeader('x-metadata-version'))
      void reply.header('x-metadata-version', options.metadataVersion())
  }
  const answer = (problem: Problem, reply: FastifyReply) => {
    const final = options.onProblem?.(problem, reply) ?? problem
    showVersion(reply)
    // A browser would ask for the password itself, over the form of the console.
    const { 'sec-fetch-site': site, 'sec-fetch-dest': destination } = reply.request.headers
    if (final.details?.login !== undefined && !(site === 'same-origin' && destination === 'empty'))
      void reply.header('www-authenticate', 'Basic realm="DMQ", charset="UTF-8"')
    const isOfRegistry = reply.request.routeOptions.config?.isOfRegistry ?? isForRegistry(reply.request)
    return reply
      .status(ERRORS[final.code].status)
      .send({ ...(isOfRegistry && registryErrorOf(final)), ...bodyOf(final) })
  }

  const app = fastify({
    bodyLimit: BODY_BYTES_MAX,
    routerOptions: { maxParamLength: SEGMENT_LENGTH_MAX },
    // Some clients of schema registries end these paths with a slash. In a DELETE, a part of the path may be missing.
    rewriteUrl: ({ method, url = '' }) =>
      method === 'DELETE'
        ? url
        : url.replace(/^(\/(?:config|mode|subjects|schemas|compatibility)(?:\/[^?]*)?)\/(?=\?|$)/, '$1'),
    keepAliveTimeout: 75_000,
    requestTimeout: 60_000,
    // For clients that do not read their answers; Node waits twice as long if they have begun to. Those that send half a request
    // are told before: Node looks for them every 30 s.
    connectionTimeout: 100_000,
    forceCloseConnections: true,
    http: {
      // Checked below: Node's own answer has no body.
      requireHostHeader: false,
      maxHeaderSize: HEAD_BYTES_MAX,
      // Clients of many languages offer HTTP/2 with every first request.
      shouldUpgradeCallback: ({ url }) => options.upgradePaths?.includes(url ?? '') === true,
    },
    clientErrorHandler: (error, socket) => malformed.answer(error, socket),
    frameworkErrors: (error, _, reply) => answer(problemOf(error), reply as unknown as FastifyReply),
    schemaController: { compilersFactory: COMPILERS as object },
  })

  malformed.watch(app)
  options.requests.watch(app)
  new ConnectionBound(options.onCrowd, onClosing).watch(app)
  endUpgradedOnClose(app)
  answerInTurn(app, onClosing)
  // An expectation that we do not know is ignored, as RFC 9110 allows.
  app.server.on('checkExpectation', (request, response) => app.server.emit('request', request, response))
  app.removeContentTypeParser('text/plain')

  app.addHook('onRequest', (request, _, done) =>
    done(hostFault(request) ?? foreignPageFault(request.raw, options.ownHosts)),
  )
  app.addHook('onSend', (_, reply, __, done) => {
    showVersion(reply)
    done()
  })

  app.setErrorHandler((error, request: FastifyRequest, reply) => {
    const problem = problemOf(error)
    if (problem.code === 'INTERNAL') options.onBug(error, { method: request.method, url: request.url })
    return answer(problem, reply)
  })
  app.setNotFoundHandler((request, reply) =>
    answer(
      problemOf(
        new DmqError(
          'NOT_FOUND',
          `${request.method} ${request.url.slice(0, 200)}: no such endpoint; see /docs`,
        ),
      ),
      reply,
    ),
  )

  const openApi = new OpenApi(options)
  app.get('/openapi.json', async (_, reply) =>
    reply.type('application/json; charset=utf-8').send((await openApi.documents()).json),
  )
  app.get('/docs', async (_, reply) =>
    reply.type('text/html; charset=utf-8').send((await openApi.documents()).page),
  )
  openApi.watch(app)
  return app
}

function hostFault({ raw }: FastifyRequest): DmqError | undefined {
  if (raw.headers.host !== undefined || raw.httpVersion !== '1.1') return undefined
  return new DmqError('INVALID_REQUEST', 'the Host header is missing; HTTP/1.1 requires it')
}

/** Begins to serve. If the port is in use, the error names it and says what to do. */
export async function listen(app: FastifyInstance, host: string, port: number): Promise<void> {
  try {
    // For localhost Fastify would open a second server itself, without the TLS and the bounds of the first.
    await listenAtAll(
      app.server,
      { host: plainHost(host), port },
      { sockets: HTTP_SOCKETS, bind: binding => app.listen({ ...binding }) },
    )
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') {
      throw new FatalError(
        `port ${port} on ${host} is in use by another process; stop it, or choose another port`,
        { cause: error },
      )
    }
    throw new FatalError(
      `cannot listen on ${host}:${port} (${messageOf(error)}); --host and --port say where, or the node's entry in services.json`,
    )
  }
}
