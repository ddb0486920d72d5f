import { isUntrusted, networkErrorText, speaksNoTls } from 'dmq-wire/base/network-errors'
import type { Transport } from 'dmq-wire/rest/client/call'
import type { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { nodeClock } from '../../shared/io/node-clock.ts'
import { RestClient } from '../../shared/protocol/rest/client/client.ts'
import { inOurWords } from './remedies.ts'

const ANSWER_MS_MIN = 5_000

/** Returns a client that tries for `timeoutMs`, and whose errors give advice for this command line. */
export function clusterClient(urls: readonly string[], timeoutMs: number, http: Transport): RestClient {
  return new RestClient(urls, {
    http,
    timeoutMs: Math.max(ANSWER_MS_MIN, timeoutMs),
    retry: { forMs: timeoutMs, clock: nodeClock },
    reword: withAdvice,
  })
}

export function withAdvice(failure: RequestFailed, url: string): RequestFailed {
  const { code, message, details, cause } = failure
  if (isUntrusted(cause))
    return failure.reworded({
      message: `the certificate of ${url} is not trusted (${networkErrorText(cause)}). Give the ca.crt of the cluster with --ca-file, and a host that its certificate names`,
    })
  if (speaksNoTls(cause))
    return failure.reworded({
      message: `${url} speaks no TLS. Start that node with --tls-dir, or leave out --ca-file`,
    })
  return failure.reworded(inOurWords({ code, message, details }))
}
