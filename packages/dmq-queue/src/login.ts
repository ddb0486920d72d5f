import { clearTimeout, setTimeout } from 'node:timers'
import { namesLoopback } from 'dmq-wire/base/loopback'
import { invalid, QueueError, textOf } from './errors.ts'
import type { ConnectOptions } from './types.ts'

/** Resolves with the headers that say who asks the node at this address. */
export type Login = (url: string) => Promise<Readonly<Record<string, string>>>

/** `urls` are checked at once. The addresses that a metadata node names later are checked before each request. */
export function loginOf(options: ConnectOptions, urls: readonly string[], timeoutMs: number): Login {
  const headers = headersOf(options, timeoutMs)
  if ((options.user ?? options.token) === undefined || options.allowCleartextLogin === true) return headers
  const checked = new Set<string>()
  const check = (url: string): void => void (checked.has(url) || checked.add(privateUrl(url)))
  urls.forEach(check)
  return async url => {
    check(url)
    return headers()
  }
}

function privateUrl(url: string): string {
  const { protocol, hostname } = new URL(url)
  if (protocol === 'https:' || namesLoopback(hostname)) return url
  throw invalid(
    `${url} has no TLS, so others could read the login. Use https://. If a proxy on a private network adds TLS, give allowCleartextLogin: true, or DMQ_ALLOW_CLEARTEXT_LOGIN=true for dmq-bullmq/register`,
  )
}

function headersOf({ user, password, token }: ConnectOptions, timeoutMs: number): () => ReturnType<Login> {
  if ((user === undefined) !== (password === undefined))
    throw invalid(`${user === undefined ? 'password' : 'user'} is given alone; give both user and password`)
  if (user !== undefined && token !== undefined) throw invalid('give either user and password, or token')
  if (typeof token === 'function') return () => bearerFrom(token, timeoutMs)

  const basic = user && { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` }
  const headers = token === undefined ? basic || {} : bearer(token)
  return async () => headers
}

async function bearerFrom(token: () => string | Promise<string>, timeoutMs: number): ReturnType<Login> {
  let timer: NodeJS.Timeout | undefined
  const tooLate = (_: unknown, reject: (error: Error) => void): void => {
    timer = setTimeout(() => reject(new Error(`it has not returned within ${timeoutMs} ms`)), timeoutMs)
  }
  try {
    return bearer(await Promise.race([token(), new Promise<never>(tooLate)]))
  } catch (cause) {
    throw new QueueError('NO_TOKEN', `the function for token has failed: ${textOf(cause)}`, { cause })
  } finally {
    clearTimeout(timer)
  }
}

function bearer(token: string): Record<string, string> {
  // Tokens are often read from a file, which ends with a newline.
  const text = typeof token === 'string' ? token.trim() : ''
  if (/^[!-~]+$/.test(text)) return { authorization: `Bearer ${text}` }
  throw invalid(
    'the token is empty, no text, or has blanks in it; expected what dmq login --print-token prints',
  )
}
