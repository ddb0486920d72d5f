import { useLayoutEffect, useState } from 'preact/hooks'
import type { RequestFailed } from '../../../shared/protocol/rest/client/request-failed.ts'
import type { RightsView } from '../../../shared/protocol/rest/overview-schemas.ts'
import type { RestRequest } from '../../../shared/protocol/rest/request.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import type { AnswerOf, Route } from '../../../shared/protocol/rest/route.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { isHeld } from '../state/settings.ts'
import { apiErrorOf, send } from './client.ts'
import { pulse } from './feed.ts'

/** What takes long is asked for less often: the pause is this many times its duration. */
const PAUSE_FACTOR = 3

/** After an error, `data` is what was known last. */
export type Read<T> = { readonly data: T | null; readonly error: RequestFailed | null }
/** When to read again: with each event of the node, when the metadata has changed, or never. After an error: with each event. */
export type Again = 'pulse' | 'version' | 'never'

/** Reads from the API, and keeps the answer fresh while the tab is seen. Null: nothing is read. Another `round` reads it again. */
export function useRead<R extends Route>(
  request: RestRequest<R> | null,
  again: Again = 'pulse',
  round?: number,
): Read<AnswerOf<R>> {
  const [state, setState] = useState<Read<AnswerOf<R>>>({ data: null, error: null })
  useLayoutEffect(() => {
    if (request === null) return
    const left = new AbortController()
    let isBusy = false
    let notBefore = 0
    let version: number | null | undefined
    const load = async (): Promise<void> => {
      const began = Date.now()
      isBusy = true
      version = pulse.value?.version
      try {
        setState({ data: await send(request, { signal: left.signal }), error: null })
      } catch (error) {
        version = null
        if (!left.signal.aborted) setState(({ data }) => ({ data, error: apiErrorOf(error) }))
      }
      isBusy = false
      notBefore = Date.now() + Math.min(PAUSE_FACTOR * (Date.now() - began), 10_000)
    }
    const forget = pulse.listen(() => {
      const isDue =
        version === null || again === 'pulse' || (again === 'version' && version !== pulse.value?.version)
      if (isDue && !isBusy && Date.now() >= notBefore && !document.hidden && !isHeld.value) void load()
    })
    void load()
    return () => {
      forget()
      left.abort()
    }
  }, [request?.path, request?.body, again, round])
  return state
}

export function useRights(
  of: { readonly topic: string } | { readonly group: string } | null,
): RightsView | null {
  return useRead(of && requestOf(routes.describeRights, { query: of }), 'version').data
}
