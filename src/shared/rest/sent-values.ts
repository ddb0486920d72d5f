import type { FastifyInstance } from 'fastify'
import { DmqError } from '../base/errors.ts'
import { attachValues, JOBS_SENT, jsonEndIn, RAW_VALUES_TYPE } from '../protocol/rest/raw-values.ts'
import { RawContent } from '../protocol/rest/record-line.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** The bytes that have followed the JSON of its body. */
    rawValues?: Buffer
  }
}

/** Lets the plain requests of this scope have the data of jobs behind their JSON. */
export function takeRawValues(scope: FastifyInstance): void {
  const parse = scope.getDefaultJsonParser('error', 'error')
  scope.addContentTypeParser(RAW_VALUES_TYPE, { parseAs: 'buffer' }, (request, body: Buffer, done) => {
    const jsonEnd = jsonEndIn(body)
    request.rawBody = body.toString('utf8', 0, jsonEnd)
    request.rawValues = body.subarray(jsonEnd)
    void parse(request, request.rawBody, done)
  })
}

/** Puts the values that have followed the JSON of a call into its jobs. The body must have passed the schema of its route. */
export function attachSentValues(route: string, body: unknown, values: Buffer | undefined): void {
  if (values === undefined || values.length === 0) return
  const jobs = JOBS_SENT[route]?.(body) ?? []
  if (!attachValues(jobs, values, 0, (from, end) => new RawContent(values, from, end)))
    throw new DmqError(
      'INVALID_REQUEST',
      'the values behind the JSON of the call are not as many as its jobs',
    )
}
