// What an issuer answers, before and after `openid-client` reads it.

import { lineOf } from 'dmq-wire/base/errors'
import * as oidc from 'openid-client'
import { type FetchOptions, fetchOutside } from './https-proxy.ts'
import { IssuerRefused } from './identity-provider.ts'

type Fields = Record<string, unknown>

/** Of each text of the issuer that a message quotes. */
const QUOTE_MAX = 300

/** Fetches, and brings the response into the form of the specifications where an issuer is known to depart from it. */
export async function fetchAtIssuer(url: string, options: FetchOptions): Promise<Response> {
  const response = await fetchOutside(url, options)
  const { status, headers } = response
  const text = await response.clone().text()
  const json = parseObject(text)
  // With a challenge beside it, the library would not read the error.
  if (status >= 400 && status < 500 && typeof json?.error === 'string') return Response.json(json, { status })
  if (status === 200 && json?.device_code !== undefined) return Response.json(deviceResponseOf(json))

  const type = headers.get('content-type') ?? 'no content type'
  if (status === 200 ? /json|jwt/.test(type) : status < 500 && headers.has('www-authenticate'))
    return response
  const said = status === 200 ? '' : (headers.get('location') ?? quote(text.replaceAll(/<[^<>]*>/g, ' ')))
  throw new Error(`${url} answers ${status} with ${type}${said && `: ${said}`}; expected 200 with JSON`)
}

function parseObject(text: string): Fields | null {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' ? (value as Fields | null) : null
  } catch {
    return null
  }
}

/** Google says `verification_url`. The first version of Entra ID does too, and sends its numbers as text. */
function deviceResponseOf(json: Fields): Fields {
  return {
    ...json,
    verification_uri: json.verification_uri ?? json.verification_url,
    interval: Number(json.interval) || undefined,
  }
}

function quote(text: unknown): string {
  return lineOf(text).slice(0, QUOTE_MAX)
}

/** Returns OAuth's error code; null: the issuer has sent none. */
export function codeOf(error: unknown): string | null {
  if (error instanceof oidc.ResponseBodyError || error instanceof oidc.AuthorizationResponseError)
    return error.error
  if (error instanceof oidc.WWWAuthenticateChallengeError)
    return error.cause[0]?.parameters.error ?? 'invalid_client'
  return null
}

/** Returns an {@link IssuerRefused}, or another error if the issuer cannot be asked. `remedies`: by OAuth's error code. */
export function explained(error: unknown, remedies: Readonly<Record<string, string>>): Error {
  if (error instanceof IssuerRefused) return error
  const code = codeOf(error)
  if (code !== null) {
    const { error_description: description } =
      error instanceof oidc.WWWAuthenticateChallengeError
        ? (error.cause[0]?.parameters ?? {})
        : (error as Fields)
    const said = quote([code, description].filter(Boolean).join(': '))
    return new IssuerRefused(
      Object.hasOwn(remedies, code) ? `${said.replace(/\.$/, '')}. ${remedies[code]}` : said,
    )
  }
  const isFailedCheck = error instanceof oidc.ClientError && /^OAUTH_(?!TIMEOUT|ABORT)/.test(error.code ?? '')
  return isFailedCheck ? new IssuerRefused(causeOf(error)) : new Error(causeOf(error))
}

/** The library wraps its errors, and keeps the values that it has compared in the innermost cause. */
export function causeOf(error: unknown): string {
  const cause = error instanceof Error ? error.cause : undefined
  if (cause instanceof Error) return causeOf(cause)
  const { expected, claim, claims, attribute, body, parameters, now } = (cause ?? {}) as Fields
  const message = lineOf(error)
  const name = claim ?? attribute ?? /"(\w+)"/.exec(message)?.[1]
  const found =
    parameters instanceof URLSearchParams
      ? parameters.get(`${name}`)
      : ((claims ?? body) as Fields | undefined)?.[`${name}`]
  const shown = (value: unknown): string => quote(JSON.stringify(value) ?? 'nothing')
  if (expected !== undefined) return `${message}: it has sent ${shown(found)}; expected ${shown(expected)}`
  if (now !== undefined)
    return `${message}: it has sent ${shown(found)}, and the clock of this node says ${now}`
  // Only the names: the values may be tokens.
  if (typeof body === 'object' && body !== null)
    return `${message}: it has sent the fields ${quote(Object.keys(body).join(', '))}`
  return message
}
