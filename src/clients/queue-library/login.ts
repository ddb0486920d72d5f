import { clearTimeout, setTimeout } from 'node:timers'
import { invalid, QueueError, textOf } from './errors.ts'
import type { ConnectOptions } from './types.ts'

/** Resolves with the headers that say who asks. */
export type Login = () => Promise<Readonly<Record<string, string>>>

export function loginOf({ user, password, token }: ConnectOptions, timeoutMs: number): Login {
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
