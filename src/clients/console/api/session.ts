import { requestOf } from 'dmq-wire/rest/request'
import type { RightsView } from '../../../shared/protocol/rest/overview-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { Store, useStore } from '../state/store.ts'
import { API, apiErrorOf, authorizeWith, FORWARD, read, send, write } from './client.ts'

/** Errors of a login whose password was right: only a controller can make a token. */
const NO_TOKEN = ['NO_CONTROLLER', 'NOT_CONTROLLER', 'COMMIT_TIMEOUT']
const SOON = { timeoutMs: 3_000 }
export const ANONYMOUS = 'User:ANONYMOUS'

/** The caller and its rights on the cluster. `needed`: the node serves nobody without a login. Null: not known yet. */
export const session = new Store<RightsView | 'needed' | null>(null)

let checks = 0
/** Answers may overtake each other. Those to checks before this one say nothing any more. */
let firstValid = 0

export async function checkSession(): Promise<void> {
  const check = ++checks
  const found = await read(routes.describeRights).catch(error =>
    apiErrorOf(error).code === 'UNAUTHENTICATED' ? 'needed' : null,
  )
  if (found === null || check < firstValid) return
  firstValid = check
  if (found === 'needed') authorizeWith(null)
  if (JSON.stringify(found) !== JSON.stringify(session.value)) session.set(found)
}

function callerChanged(): Promise<void> {
  firstValid = checks + 1
  return checkSession()
}

export async function logIn(user: string, password: string): Promise<void> {
  const bytes = new TextEncoder().encode(`${user}:${password}`)
  const authorization = `Basic ${btoa(String.fromCharCode(...bytes))}`
  try {
    const request = requestOf(routes.logIn, { query: SOON, body: { cookiePath: API.pathname } })
    await send(request, { headers: { ...FORWARD, authorization } })
  } catch (error) {
    if (!NO_TOKEN.includes(apiErrorOf(error).code)) throw error
    // The console is needed most when the quorum is lost. The password then stays in the memory of this tab.
    authorizeWith(authorization)
  }
  await callerChanged()
}

export async function logOut(): Promise<void> {
  authorizeWith(null)
  try {
    await write(routes.logOut, { query: SOON })
  } catch (error) {
    const { code } = apiErrorOf(error)
    // Without a controller the token stays good, but this browser has it no more.
    if (NO_TOKEN.includes(code)) await send(requestOf(routes.clearCookie, { query: { path: API.pathname } }))
    else if (code !== 'UNAUTHENTICATED') throw error
  }
  await callerChanged()
}

/** For pages, which are shown only when the caller is known. */
export function useSession(): RightsView {
  const now = useStore(session)
  return typeof now === 'object' && now !== null ? now : NOBODY
}

const NOBODY: RightsView = {
  principal: ANONYMOUS,
  hasUsers: false,
  cluster: [],
  createsTopics: false,
  topic: [],
  group: [],
}
