import assert from 'node:assert/strict'
import type { AnyApi } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { LISTED_APIS } from '../../../src/storage-node/kafka-api/kafka-api.ts'
import { RawClient } from '../../harness/kafka/raw-client.ts'
import { until } from '../../harness/until.ts'
import { frameOf } from './frames.ts'

export const CLOSED = 'closed'
export const SILENT = 'silent'
/** Only an answer that would never come takes so long. */
const PATIENCE_MS = 120_000

export type Sent = { readonly api: AnyApi; readonly version: number; readonly frame: Buffer }

/** Sends a frame on a connection of its own. Resolves with the answer, {@link CLOSED} or {@link SILENT}. Rejects if the answer is malformed. */
export async function exchange(
  port: number,
  { api, version, frame }: Sent,
  patienceMs = PATIENCE_MS,
): Promise<any> {
  const client = await RawClient.connect(port)
  const silence = new Promise(resolve => client.socket.setTimeout(patienceMs, () => resolve(SILENT)))
  client.sendFrame(frame)

  try {
    return await Promise.race([client.answer(api, version), silence])
  } catch (error) {
    if (client.socket.closed || client.socket.readableEnded) return CLOSED
    throw error
  } finally {
    client.close()
  }
}

/** Returns the error codes at all depths of an answer. */
export function codesIn(answer: unknown): number[] {
  if (typeof answer !== 'object' || answer === null || Buffer.isBuffer(answer)) return []
  return Object.entries(answer).flatMap(([name, value]) => (name === 'errorCode' ? value : codesIn(value)))
}

/** Returns a request in that version of the API with this name. */
export function sent(name: string, version: number, request: object): Sent {
  const api = LISTED_APIS.find(api => api.name === name)!
  return { api, version, frame: frameOf(api, version, request) }
}

/** Sends a request to each node in turn, until one answers it without an error. Resolves with the port of that node, and its answer. */
export function accepted(ports: readonly number[], request: Sent): Promise<{ port: number; answer: any }> {
  return until(`${request.api.name} is accepted`, async () => {
    for (const port of ports) {
      const answer = await exchange(port, request)
      assert.equal(typeof answer, 'object', `${request.api.name}: ${answer}`)
      if (codesIn(answer).every(code => code === 0)) return { port, answer }
    }
    return null
  })
}
