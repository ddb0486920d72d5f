import { shown } from './checks.ts'
import { invalid } from './errors.ts'
import type { ConnectOptions } from './types.ts'

const EXAMPLE = "such as 'http://127.0.0.1:9091'"

/** Returns the addresses of the options, without a slash at their ends. */
export function urlsOf({ urls = [], tls }: ConnectOptions): string[] {
  const given = (typeof urls === 'string' ? urls.split(',') : urls).map(url => url.trim()).filter(Boolean)
  if (given.length === 0) throw invalid(`connect needs urls: the REST addresses of nodes, ${EXAMPLE}`)
  return given.map(text => {
    if (text.includes('@')) throw invalid('one of the urls has a login in it; give that as user and password')
    if (!/^https?:\/\/[^?#]+$/i.test(text) || !URL.canParse(text))
      throw invalid(`one of the urls is ${shown(text)}; expected the REST address of a node, ${EXAMPLE}`)
    const { href, protocol } = new URL(text)
    if (tls !== undefined && protocol === 'http:')
      throw invalid(`tls is given, but ${text} would be reached without it; write https://`)
    return href.replace(/\/+$/, '')
  })
}
