export const CONNECT_TIMEOUT = 'CONNECT_TIMEOUT'
export const HANDSHAKE_FAILED = 'HANDSHAKE_FAILED'

const NOT_CONNECTED = ['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', CONNECT_TIMEOUT, HANDSHAKE_FAILED]

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException | undefined)?.code ?? ''
}

/** Returns whether a request failed before there was a connection: then nothing was sent, and nothing was done. */
export function neverSent(error: unknown): boolean {
  return NOT_CONNECTED.includes(codeOf(error)) || isUntrusted(error)
}

/** True if this side has refused the certificate of the other. */
export function isUntrusted(error: unknown): boolean {
  return /^(?!ERR_SSL).*(CERT|SIGNATURE)/.test(codeOf(error))
}

/** True if the other side has answered a TLS handshake with something else. */
export function speaksNoTls(error: unknown): boolean {
  return codeOf(error) === 'EPROTO'
}

/** True if no process listens at the address. */
export function isRefused(error: unknown): boolean {
  return codeOf(error) === 'ECONNREFUSED'
}

/** Says why a connection failed. When several addresses of a host were tried, the error has only a code. */
export function networkErrorText(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)) || codeOf(error)
}
