import { invalid, QueueError, textOf } from './errors.ts'
import type { ConnectOptions } from './types.ts'

/** Resolves with the headers that say who asks. */
export type Login = () => Promise<Readonly<Record<string, string>>>

export function loginOf({ user, password, token }: ConnectOptions): Login {
  if ((user === undefined) !== (password === undefined))
    throw invalid(`${user === undefined ? 'password' : 'user'} is given alone; give both user and password`)
  if (user !== undefined && token !== undefined) throw invalid('give either user and password, or token')
  if (typeof token === 'function') return () => bearerFrom(token)

  const basic = user && { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` }
  const headers = token === undefined ? basic || {} : bearer(token)
  return async () => headers
}

async function bearerFrom(token: () => string | Promise<string>): ReturnType<Login> {
  try {
    return bearer(await token())
  } catch (cause) {
    throw new QueueError('NO_TOKEN', `the function for token has failed: ${textOf(cause)}`, { cause })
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
