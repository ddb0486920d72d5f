import { href, type Route } from '../../state/route.ts'

/** The states of tabs that a queue no longer has, where their names differ from those of the filter. */
const OF_TRACKED = new Map([
  ['delayed', 'delayed'],
  ['prioritized', 'available'],
  ['waiting', 'available'],
  ['completed', 'completed'],
  ['failed', 'dead'],
])
const OF_JOBS = new Map([
  ['waiting', 'retrying'],
  ['dying', 'dead'],
])

/** Returns where a link of release 0.6 or earlier leads on the tab Jobs. Null: the address is no such link. */
export function newAddressOf({ path: [, queue = '', tab = 'jobs'], query }: Route): string | null {
  // Its place in the old list means nothing in the new one.
  const { state = '', id, skip: _, before: __, ...kept } = query
  const to = (filter: Record<string, string | undefined>): string =>
    href(['queues', queue, 'jobs'], { ...filter, ...kept })
  if (tab === 'dead') return to({ state: 'dead' })
  if (tab === 'scheduled') return to({ state: 'scheduled', search: id })
  if (tab === 'tracked') return to({ state: OF_TRACKED.get(state) ?? 'running' })
  return tab === 'jobs' && OF_JOBS.has(state) ? to({ state: OF_JOBS.get(state) }) : null
}
