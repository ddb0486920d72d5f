import { isRefused } from 'dmq-wire/base/network-errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { callNode } from 'dmq-wire/rest/client/call'
import type { HttpSender } from '../../../shared/io/http-client.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'

const PROBE_TIMEOUT_MS = 1_000

/**
 * Asks which process answers at a broker's address. Returns its incarnation id; `gone` when the connection is
 * refused, because no process listens there then; `silent` when nothing can be concluded.
 */
export async function liveIncarnation(
  http: HttpSender,
  { host, port }: Broker,
): Promise<string | 'gone' | 'silent'> {
  try {
    const node = { http, url: httpUrl(host, port), timeoutMs: PROBE_TIMEOUT_MS }
    const { incarnationId } = await callNode(node, routes.storageStatus, { query: { partitions: false } })
    return typeof incarnationId === 'string' ? incarnationId : 'silent'
  } catch (error) {
    return isRefused((error as Error).cause) ? 'gone' : 'silent'
  }
}
