/**
 * The headers of Kafka's requests and responses, for both ends.
 *
 * ```
 * request   i16 API key, i16 version, i32 correlation id, client id, [tagged fields], body
 * response  i32 correlation id, [tagged fields], body
 * ```
 *
 * On a connection each has its length before it, in four bytes. Only flexible versions have the tagged fields.
 */
import type { Piece } from '../../base/file-range.ts'
import type { AnyApi, RequestOf, ResponseOf } from './apis/api.ts'
import { apiVersions } from './apis/api-versions.ts'
import type { WireReader } from './wire-reader.ts'
import { WireWriter } from './wire-writer.ts'

export const LENGTH_BYTES = 4

export type RequestHeader = {
  readonly key: number
  readonly version: number
  readonly correlationId: number
  readonly clientId: string | null
}

export type Sender = Partial<Pick<RequestHeader, 'correlationId' | 'clientId'>>

/** Returns a request without its length. Fields that it leaves out have their defaults. What `writer` has already comes first. */
export function encodeRequest<A extends AnyApi>(
  api: A,
  version: number,
  request: Partial<RequestOf<A>>,
  { correlationId = 0, clientId = null }: Sender = {},
  writer = new WireWriter(),
): Buffer {
  writer.i16(api.key)
  writer.i16(version)
  writer.i32(correlationId)
  // The client id has the old form of texts in all versions.
  writer.i16(clientId === null ? -1 : Buffer.byteLength(clientId))
  if (clientId !== null) writer.text(clientId)
  if (version >= api.flexible) writer.varint(0)
  api.request(version).write(writer, request)
  return Buffer.concat(writer.finish())
}

/** Reads the part of a request that is the same for all APIs. {@link readRequest} reads the rest. */
export function readRequestHeader(reader: WireReader): RequestHeader {
  return {
    key: reader.i16(),
    version: reader.i16(),
    correlationId: reader.i32(),
    clientId: reader.text(reader.i16()),
  }
}

export function readRequest<A extends AnyApi>(reader: WireReader, api: A, version: number): RequestOf<A> {
  if (version >= api.flexible) skipTags(reader)
  return api.request(version).read(reader) as RequestOf<A>
}

/** Returns a response with its length before it. Long records are not copied. */
export function encodeResponse<A extends AnyApi>(
  api: A,
  version: number,
  response: ResponseOf<A>,
  correlationId: number,
): Piece[] {
  const writer = new WireWriter()
  // The length is known last.
  writer.i32(0)
  writer.i32(correlationId)
  if (hasResponseTags(api, version)) writer.varint(0)
  api.response(version).write(writer, response)
  const pieces = writer.finishPieces()
  ;(pieces[0] as Buffer).writeInt32BE(writer.length - LENGTH_BYTES)
  return pieces
}

/** Reads a response from behind its length. Responses come in the order of their requests, so the correlation id is skipped. */
export function readResponse<A extends AnyApi>(reader: WireReader, api: A, version: number): ResponseOf<A> {
  reader.i32()
  if (hasResponseTags(api, version)) skipTags(reader)
  return api.response(version).read(reader) as ResponseOf<A>
}

/** The header of ApiVersions never has tags: a client reads it before it knows what the broker speaks. */
function hasResponseTags({ key, flexible }: AnyApi, version: number): boolean {
  return version >= flexible && key !== apiVersions.key
}

function skipTags(reader: WireReader): void {
  for (let left = reader.count(reader.varint())!; left > 0; left--) {
    reader.varint()
    reader.bytes(reader.varint())
  }
}
