import { isGiven } from '../text/given.ts'
import { Store, useStore } from './store.ts'

export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>
/** All that a page shows follows from its address. It lies behind the `#`, so that the node needs to know no page. */
export type Route = { readonly path: readonly string[]; readonly query: Readonly<Record<string, string>> }

/** A group may have the empty name. No other name is spelled so. */
const EMPTY = '+'

export const route = new Store(routeOf(location.hash))
/** The address from which a link has led here. */
let cameFrom = ''
addEventListener('hashchange', ({ oldURL }) => {
  cameFrom = new URL(oldURL).hash
  route.set(routeOf(location.hash))
})

function routeOf(hash: string): Route {
  const [, path = '', query = ''] = /^#?([^?]*)\??(.*)$/s.exec(hash)!
  return {
    path: path.split('/').filter(Boolean).map(decoded),
    query: Object.fromEntries(new URLSearchParams(query)),
  }
}

function decoded(segment: string): string {
  if (segment === EMPTY) return ''
  try {
    return decodeURIComponent(segment)
  } catch {
    return segment
  }
}

export function queryText(query: Query): string {
  const given = Object.entries(query).filter(isGiven)
  const text = `${new URLSearchParams(given.map(([name, value]) => [name, String(value)]))}`
  // Times stay readable, and a list of offsets stays short.
  return text === '' ? '' : `?${text.replaceAll('%3A', ':').replaceAll('%2C', ',')}`
}

export function href(path: readonly (string | number)[], query: Query = {}): string {
  return `#/${path.map((part, i) => (i > 0 && part === '' ? EMPTY : encodeURIComponent(String(part).toWellFormed()))).join('/')}${queryText(query)}`
}

/** Returns the address of this page with other values. */
export function hrefWith(changes: Query): string {
  const { path, query } = route.value
  return href(path, { ...query, ...changes })
}

export function go(address: string): void {
  location.hash = address
  route.set(routeOf(location.hash))
}

/** Changes the address without a step in the browser's history. */
export function replace(address: string): void {
  history.replaceState(null, '', address)
  route.set(routeOf(location.hash))
}

export function adjust(changes: Query): void {
  replace(hrefWith(changes))
}

/** Closes what a link has opened. It goes back if that link was here, so that the history has no page twice. */
export function leave(changes: Query): void {
  if (cameFrom === hrefWith(changes)) history.back()
  else adjust(changes)
}

export function useQuery(): Route['query'] {
  return useStore(route).query
}
