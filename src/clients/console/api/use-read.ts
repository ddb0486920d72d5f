import type { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { RestRequest } from 'dmq-wire/rest/request'
import { requestOf } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { RightsView } from '../../../shared/protocol/rest/overview-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { isHeld } from '../state/settings.ts'
import { apiErrorOf, send } from './client.ts'
import { now, pulse } from './feed.ts'

/** What takes long is asked for less often: the pause is this many times its duration. */
const PAUSE_FACTOR = 3

/** After an error, `data` is what was known last. `at`: when that was read, by the node's clock. `isCurrent` false: it is of an earlier request. */
export type Read<T> = {
  readonly data: T | null
  readonly error: RequestFailed | null
  readonly at: number
  readonly isCurrent: boolean
}
/**
 * When to read again: with each event of the node, when the metadata has changed, when a value has, or never. After an error: with each event.
 * A page that never reads again shows `AsOf`.
 */
export type Again = 'pulse' | 'version' | 'never' | { readonly changeOf: string | number }

/** Reads from the API, and keeps the answer fresh while the tab is seen. Null: nothing is read. Another `round` reads it again at once. */
export function useRead<R extends Route>(
  request: RestRequest<R> | null,
  again: Again = 'pulse',
  round?: number,
): Read<AnswerOf<R>> {
  const asked = JSON.stringify([request?.path, request?.body])
  const [state, setState] = useState({ data: null, error: null, at: 0, asked } as Omit<
    Read<AnswerOf<R>>,
    'isCurrent'
  > & { asked: string })
  const rule = useRef(again)
  rule.current = again
  useLayoutEffect(() => {
    if (request === null) return
    const left = new AbortController()
    let isBusy = false
    let notBefore = 0
    /** What the answer depends on, as it was when that was asked for. Null: the read has failed. */
    let cause: unknown
    const causeNow = (): unknown =>
      typeof rule.current === 'object'
        ? rule.current.changeOf
        : rule.current === 'version' && pulse.value?.version
    const load = async (): Promise<void> => {
      const began = Date.now()
      isBusy = true
      cause = causeNow()
      try {
        setState({ data: await send(request, { signal: left.signal }), error: null, at: now.value, asked })
      } catch (error) {
        cause = null
        // The answer to another request must not stand for this one.
        if (!left.signal.aborted)
          setState(old => ({
            ...old,
            ...(old.asked !== asked && { data: null }),
            error: apiErrorOf(error),
            asked,
          }))
      }
      isBusy = false
      notBefore = Date.now() + Math.min(PAUSE_FACTOR * (Date.now() - began), 10_000)
    }
    const forget = pulse.listen(() => {
      const isDue = rule.current === 'pulse' || cause !== causeNow()
      if (isDue && !isBusy && Date.now() >= notBefore && !document.hidden && !isHeld.value) void load()
    })
    void load()
    return () => {
      forget()
      left.abort()
    }
  }, [asked, round])
  return { ...state, isCurrent: state.asked === asked }
}

export function usePermissions(
  of: { readonly topic: string } | { readonly group: string } | null,
): RightsView | null {
  return useRead(of && requestOf(routes.describeRights, { query: of }), 'version').data
}
