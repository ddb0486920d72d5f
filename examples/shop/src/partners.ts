// The services that jobs call. Here they share one address; put your providers' clients in their place.

import { Reject } from 'dmq-queue'
import { config } from './config.ts'
import { traceHeaders } from './tracing.ts'

export type Partner = 'mail' | 'webhook' | 'invoice' | 'label' | 'file' | 'refund' | 'ledger'

/** A job can run twice. A partner acts once for each `key`, and responds to a repeat as it did the first time. */
export async function callPartner(
  partner: Partner,
  body: object,
  { key, signal }: { key: string; signal: AbortSignal },
): Promise<string> {
  const response = await fetch(`${config.partnersUrl}/${partner}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': key, ...traceHeaders() },
    body: JSON.stringify(body),
    signal,
  })
  const text = await response.text()
  if (response.ok) return JSON.parse(text).id
  const reason = `${partner} responds with ${response.status}: ${text}`
  // No retry would change these, so the job is dead at once.
  throw [400, 422].includes(response.status) ? new Reject(reason) : new Error(reason)
}
