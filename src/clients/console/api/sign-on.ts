import * as routes from '../../../shared/protocol/rest/routes.ts'
import { Store } from '../state/store.ts'
import { API, apiErrorOf, ROOT, write } from './client.ts'

/** The checks of a login stay in this tab while it is at the issuer. A response that another tab or site has asked for finds none. */
const PENDING = 'dmq-sign-on'

/** Why the last single sign-on has failed. */
export const signOnFault = new Store<string | null>(null)

export async function goToIssuer(): Promise<void> {
  const redirectUri = new URL('console/', ROOT).href
  const { url, ...checks } = await write(routes.beginSignOn, { body: { redirectUri } })
  sessionStorage.setItem(PENDING, JSON.stringify({ checks, hash: location.hash }))
  location.assign(url)
}

/** Ends a login if the issuer has just sent the browser back. The code leaves the address bar and the history at once. */
export async function finishSignOn(): Promise<void> {
  if (!new URLSearchParams(location.search).has('state')) return
  const responseUrl = location.href.split('#')[0]
  const { checks, hash = '' } = JSON.parse(sessionStorage.getItem(PENDING) ?? '{}')
  sessionStorage.removeItem(PENDING)
  history.replaceState(null, '', location.pathname)
  location.hash = hash
  if (checks === undefined) return signOnFault.set('This tab has not begun that login. Log in again.')
  await write(routes.finishSignOn, {
    query: { timeoutMs: 30_000 },
    body: { ...checks, responseUrl, cookiePath: API.pathname },
  }).catch(error => signOnFault.set(apiErrorOf(error).message))
}
