import { Store, useStore } from './store.ts'

export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>
/** All that a page shows follows from its address. It lies behind the `#`, so that the node needs to know no page. */
export type Route = { readonly path: readonly string[]; readonly query: Readonly<Record<string, string>> }

export const route = new Store(routeOf(location.hash))
addEventListener('hashchange', () => route.set(routeOf(location.hash)))

function routeOf(hash: string): Route {
  const [, path = '', query = ''] = /^#?([^?]*)\??(.*)$/s.exec(hash)!
  return {
    path: path.split('/').filter(Boolean).map(decoded),
    query: Object.fromEntries(new URLSearchParams(query)),
  }
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    return segment
  }
}

/** Leaves out what is empty. */
export function queryText(query: Query): string {
  const given = Object.entries(query).filter(([, value]) => value != null && value !== '' && value !== false)
  return given.length === 0
    ? ''
    : `?${new URLSearchParams(given.map(([name, value]) => [name, String(value)]))}`
}

export function href(path: readonly (string | number)[], query: Query = {}): string {
  return `#/${path.map(part => encodeURIComponent(String(part).toWellFormed())).join('/')}${queryText(query)}`
}

/** Returns the address of this page with other values. */
export function hrefWith(changes: Query): string {
  return href(route.value.path, { ...route.value.query, ...changes })
}

export function go(address: string): void {
  location.hash = address
  route.set(routeOf(location.hash))
}

/** Changes the address without a step in the browser's history. */
export function adjust(changes: Query): void {
  history.replaceState(null, '', hrefWith(changes))
  route.set(routeOf(location.hash))
}

export function useQuery(): Route['query'] {
  return useStore(route).query
}
