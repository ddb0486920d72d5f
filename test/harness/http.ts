import { parseAnswer } from './misspelt.ts'
import { until } from './until.ts'

/** The servers answer within ten seconds, even if only with a timeout. */
const ANSWER_MS = 120_000

export type Answer = { status: number; body: any; headers: Headers }

/** Sends a request. Never throws: without an answer, the status is 0. */
export async function ask(
  method: string,
  url: string,
  body?: unknown,
  headers: Record<string, string> = {},
  timeoutMs = ANSWER_MS,
): Promise<Answer> {
  try {
    const response = await fetch(url, {
      method,
      headers: { ...(body === undefined ? {} : { 'content-type': 'application/json' }), ...headers },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      signal: AbortSignal.timeout(timeoutMs),
    })
    const text = await response.text()
    return {
      status: response.status,
      body: text === '' ? null : parseAnswer(text),
      headers: response.headers,
    }
  } catch {
    return { status: 0, body: null, headers: new Headers() }
  }
}

/** Returns the node's answer to a read. Asks again while the node cannot answer, as just after a fault. */
export async function readFrom({ url }: { readonly url: string }, path: string): Promise<any> {
  return until(`${url}${path} is answered`, async () => {
    const { status, body } = await ask('GET', `${url}${path}`)
    return status === 200 ? body : null
  })
}
