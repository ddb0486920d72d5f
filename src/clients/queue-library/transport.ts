import { Agent, request } from 'node:http'
import { Agent as SecureAgent } from 'node:https'
import { clearTimeout, setTimeout } from 'node:timers'
import { bodyIn } from '../../shared/base/body-text.ts'
import { CONNECT_TIMEOUT } from '../../shared/base/network-errors.ts'
import type { Sent } from '../../shared/protocol/rest/call.ts'
import type { RestAnswer } from '../../shared/protocol/rest/request.ts'
import type { TlsOptions } from './types.ts'

const CONNECT_MS = 3_000
/** Sockets have no limit, since each idle worker keeps one waiting. An unused one closes before its node would close it. */
const SOCKETS = { keepAlive: true, timeout: 30_000 }

/** HTTP for workers. Unlike that of nodes and commands, it lets requests wait side by side, and lets a caller hang up. */
export class Transport {
  readonly #plain = new Agent(SOCKETS)
  readonly #secure: SecureAgent

  constructor({ ca, cert, key }: TlsOptions) {
    const pem = (given: TlsOptions['ca']) => (typeof given === 'object' ? Buffer.from(given) : given)
    this.#secure = new SecureAgent({ ...SOCKETS, ca: pem(ca), cert: pem(cert), key: pem(key) })
  }

  /** Resolves with an answer of any status. Throws if none comes. */
  send({ method, url, body, headers, timeoutMs }: Sent, signal?: AbortSignal): Promise<RestAnswer> {
    const timers: NodeJS.Timeout[] = []
    return new Promise<RestAnswer>((resolve, reject) => {
      const agent = url.startsWith('https:') ? this.#secure : this.#plain
      const type = body === undefined ? {} : { 'content-type': 'application/json' }
      const sent = request(url, { method, agent, signal, headers: { ...type, ...headers } }, response => {
        const chunks: Buffer[] = []
        response.on('data', chunk => chunks.push(chunk))
        response.on('error', reject)
        response.on('end', () => {
          const body = bodyIn(Buffer.concat(chunks).toString())
          resolve({ status: response.statusCode!, headers: response.headers, body })
        })
      })
      const giveUp = (error: Error): void => {
        reject(error)
        sent.destroy()
      }
      const checkConnection = (): void => {
        if (sent.socket?.connecting)
          giveUp(Object.assign(new Error('no connection in time'), { code: CONNECT_TIMEOUT }))
      }
      if (!sent.reusedSocket) timers.push(setTimeout(checkConnection, Math.min(CONNECT_MS, timeoutMs)))
      timers.push(setTimeout(() => giveUp(new Error(`silent for ${timeoutMs} ms`)), timeoutMs))
      sent.on('error', reject)
      sent.end(body)
    }).finally(() => {
      for (const timer of timers) clearTimeout(timer)
    })
  }

  close(): void {
    this.#plain.destroy()
    this.#secure.destroy()
  }
}
