import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { S3Bucket } from '../../src/shared/io/s3-bucket.ts'
import '../harness/bucket-server.ts'

export type Reply = { readonly status: number; readonly body?: string | Buffer; readonly headers?: object }
export type Asked = { readonly method: string; readonly key: string; readonly request: IncomingMessage }

export function refusal(status: number, code: string, headers = {}): Reply {
  return { status, headers, body: `<Error><Code>${code}</Code><Message>no</Message></Error>` }
}

const etagOf = (content: Buffer): string => createHash('md5').update(content).digest('hex')

/** A bucket in memory that can have the habits of other servers. */
export class OddServer {
  readonly objects = new Map<string, Buffer>()
  readonly seen: Asked[] = []
  /** May reply in the place of the server. */
  habit: (asked: Asked) => Reply | false | undefined = () => false
  beforeReply: () => unknown = () => {}
  conditions: 'quoted' | 'unquoted' | 'ignored' | 'refused' = 'quoted'
  readonly #server

  static async start(tls?: { key: string; cert: string }): Promise<OddServer> {
    const odd = new OddServer(tls)
    await once(odd.#server.listen(0, '127.0.0.1'), 'listening')
    return odd
  }

  private constructor(tls?: { key: string; cert: string }) {
    const serve: RequestListener = async (request, response) => {
      const content = await buffer(request).catch(() => null)
      if (content === null) return
      const url = new URL(request.url!, 'http://any')
      const asked = { method: request.method!, key: url.pathname.replace(/^\/(backups\/?)?/, ''), request }
      this.seen.push(asked)
      await this.beforeReply()
      const {
        status,
        body = '',
        headers,
      } = this.habit(asked) || this.#reply(asked, url.searchParams, content)
      response.writeHead(status, { 'content-length': Buffer.byteLength(body), ...headers }).end(body)
    }
    this.#server = tls === undefined ? createServer(serve) : createSecureServer(tls, serve)
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  bucket(endpoint = `http://127.0.0.1:${this.port}`): S3Bucket {
    return new S3Bucket({ bucket: 'backups', prefix: '', endpoint, timeoutMs: 120_000 })
  }

  #reply({ method, key, request: { headers } }: Asked, query: URLSearchParams, content: Buffer): Reply {
    const known = this.objects.get(key)
    if (key === '') return this.#list(query.get('prefix')!)
    if (method === 'DELETE') {
      this.objects.delete(key)
      return { status: 204 }
    }
    if (method === 'PUT') {
      const source = `${headers['x-amz-copy-source'] ?? ''}`.replace('backups/', '')
      const stored = source === '' ? content : this.objects.get(source)!
      const refused = this.#refusalOf(headers, known)
      if (refused !== null) return refused
      this.objects.set(key, stored)
      const etag = `"${etagOf(stored)}"`
      return {
        status: 200,
        headers: { etag },
        body: source && `<CopyObjectResult><ETag>${etag}</ETag></CopyObjectResult>`,
      }
    }
    if (known === undefined) return refusal(404, 'NoSuchKey')
    const etag = `"${etagOf(known)}"`
    if (headers.range === undefined) return { status: 200, body: known, headers: { etag } }
    const [from, to] = headers.range.match(/\d+/g)!.map(Number) as [number, number]
    const body = known.subarray(from, to + 1)
    const range = `bytes ${from}-${from + body.length - 1}/${known.length}`
    return body.length === 0
      ? refusal(416, 'InvalidRange')
      : { status: 206, body, headers: { etag, 'content-range': range } }
  }

  #refusalOf(
    { 'if-match': match, 'if-none-match': none }: IncomingMessage['headers'],
    known?: Buffer,
  ): Reply | null {
    if ((match ?? none) === undefined || this.conditions === 'ignored') return null
    if (this.conditions === 'refused') return refusal(501, 'NotImplemented')
    const quote = this.conditions === 'quoted' ? '"' : ''
    const holds = known === undefined ? none !== undefined : match === `${quote}${etagOf(known)}${quote}`
    return holds ? null : refusal(412, 'PreconditionFailed')
  }

  #list(prefix: string): Reply {
    const rows = [...this.objects]
      .filter(([key]) => key.startsWith(prefix) && !key.includes('/', prefix.length))
      .map(([key, { length }]) => `<Contents><Key>${key}</Key><Size>${length}</Size></Contents>`)
    return {
      status: 200,
      body: `<ListBucketResult><IsTruncated>false</IsTruncated>${rows.sort().join('')}</ListBucketResult>`,
    }
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections()
  }
}
