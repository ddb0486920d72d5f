import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Answers } from '../http/answers.ts'
import { leaving } from '../http/answers.ts'
import type { Call, Endpoint } from './endpoint.ts'
import { enter } from './enter.ts'
import { judge } from './rights/judge.ts'
import type { Guard } from './rights/key-proof.ts'
import { attachSentValues } from './sent-values.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** A JSON body as it came: the proof of the cluster key is over it, and it is passed on like that. */
    rawBody?: string
  }
}

/** Serves endpoints over HTTP. */
export function mount<Context extends Guard>(
  scope: FastifyInstance,
  endpoints: readonly Endpoint<Context>[],
  context: Context,
  answers: Answers,
): void {
  for (const endpoint of endpoints) {
    const { method, prefix, path, needs, mayBePassedOn = false, schema, bodyType, bodyBytesMax } = endpoint
    const operation = `${method} ${path}`
    scope.route({
      method,
      url: `${prefix}${path}`,
      schema: bodyType === undefined ? schema : { ...schema, consumes: [bodyType] },
      config: {
        needs,
        mayBePassedOn,
        usesRecords: endpoint.audit === 'use',
        isOfRegistry: endpoint.isOfRegistry === true,
      },
      preValidation: (request, _, done) => {
        judge(context.security, endpoint, request)
        done()
      },
      ...(bodyBytesMax === undefined ? {} : { bodyLimit: bodyBytesMax }),
      handler: async (request, reply) => {
        attachSentValues(endpoint.name, request.body, request.rawValues)
        return answers.send(request, reply, await enter(endpoint, context, callOf(operation, request, reply)))
      },
    })
  }
}

function callOf(operation: string, request: FastifyRequest, reply: FastifyReply): Call {
  const { caller, sender, params, query, body, method, url, headers, rawBody } = request
  const setHeader: Call['setHeader'] = (name, value) => void reply.header(name, value)
  return {
    caller,
    sender,
    operation,
    params,
    query,
    body,
    method,
    url,
    headers,
    rawBody,
    valueBytes: request.rawValues?.length ?? 0,
    setHeader,
    left: () => leaving(reply),
  }
}
