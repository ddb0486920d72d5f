import { once } from 'node:events'
import { request } from 'node:http'
import { request as secureRequest } from 'node:https'
import type { Socket } from 'node:net'
import { json } from 'node:stream/consumers'
import { CALL_STREAM, FrameReader, frameOf } from 'dmq-wire/rest/call-frames'
import { until } from '../harness/until.ts'

export type Response = { status: number; headers: Record<string, string>; text: string }

/** A stream of calls, without the library's care. */
export class RawStream {
  readonly socket: Socket
  readonly responses = new Map<number, Response>()
  #calls = 0

  /** Rejects with the status and the error of a refusal. */
  static open(url: string, headers: object = {}, ca?: string): Promise<RawStream> {
    const options = {
      headers: { connection: 'upgrade', upgrade: CALL_STREAM.protocol, ...headers },
      agent: false,
      ca,
    }
    return new Promise((resolve, reject) =>
      (ca ? secureRequest : request)(`${url}${CALL_STREAM.path}`, options)
        .on('upgrade', (_, socket) => resolve(new RawStream(socket)))
        .on('response', async response =>
          reject({ status: response.statusCode, ...((await json(response)) as any).error }),
        )
        .on('error', reject)
        .end(),
    )
  }

  private constructor(socket: Socket) {
    this.socket = socket
    const reader = new FrameReader(2 ** 29)
    socket.on('error', () => {})
    socket.on('data', chunk => {
      reader.push(chunk as Buffer)
      for (let frame = reader.next(); frame !== null; frame = reader.next()) {
        const [id, status, headers] = frame.head as any
        this.responses.set(id, { status, headers, text: frame.body.toString() })
      }
    })
  }

  send(route: string, path: string, body: string | object): number {
    this.socket.write(
      frameOf([++this.#calls, route, path], typeof body === 'string' ? body : JSON.stringify(body)),
    )
    return this.#calls
  }

  responseTo(id: number): Promise<Response> {
    return until(`the response to call ${id}`, async () => this.responses.get(id))
  }

  call(route: string, path: string, body: string | object): Promise<Response> {
    return this.responseTo(this.send(route, path, body))
  }

  async closed(): Promise<void> {
    if (!this.socket.closed) await once(this.socket, 'close').catch(() => {})
  }

  [Symbol.dispose](): void {
    this.socket.destroy()
  }
}

/** Returns the sum of a metric's values whose labels have this text. */
export async function metricAt(url: string, name: string, labels = ''): Promise<number> {
  const lines = (await (await fetch(`${url}/metrics`)).text()).split('\n')
  return lines
    .filter(line => line.split(/[{ ]/)[0] === name && line.includes(labels))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
}
