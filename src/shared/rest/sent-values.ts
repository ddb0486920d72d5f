import { DmqError } from 'dmq-wire/base/errors'
import { attachValues, JOBS_SENT, jsonEndIn, RAW_VALUES_TYPE } from 'dmq-wire/rest/raw-values'
import { RawContent } from 'dmq-wire/rest/record-line'
import { CHANGES_BYTES_MAX } from 'dmq-wire/rest/status-limits'
import type { FastifyInstance } from 'fastify'

declare module 'fastify' {
  interface FastifyRequest {
    /** The bytes that have followed the JSON of its body. */
    rawValues?: Buffer
  }
}

/** What a control character takes in JSON. */
const ESCAPED_BYTES = 6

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
  // On their way to another node they are JSON.
  if (ESCAPED_BYTES * values.length > CHANGES_BYTES_MAX && jsonBytesOf(values) > CHANGES_BYTES_MAX)
    throw new DmqError(
      'BODY_TOO_LARGE',
      `as JSON, the values of the call would have over ${CHANGES_BYTES_MAX} bytes. Send fewer at a time`,
    )
  const jobs = JOBS_SENT[route]?.(body) ?? []
  if (!attachValues(jobs, values, 0, (from, end) => new RawContent(values, from, end)))
    throw new DmqError(
      'INVALID_REQUEST',
      'the values behind the JSON of the call are not as many as its jobs',
    )
}

function jsonBytesOf(text: Buffer): number {
  let bytes = 0
  for (let at = 0; at < text.length; at++)
    bytes += text[at]! < 0x20 ? ESCAPED_BYTES : text[at] === 0x22 || text[at] === 0x5c ? 2 : 1
  return bytes
}
