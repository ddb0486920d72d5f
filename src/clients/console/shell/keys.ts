import { go, href, route } from '../state/route.ts'
import { isHeld, letterKeys } from '../state/settings.ts'
import { Store } from '../state/store.ts'
import { PLACES } from './places.ts'

export const overlay = new Store<'finder' | 'help' | null>(null)

export function listenToKeys(): void {
  let isAfterG = false
  addEventListener('keydown', event => {
    const { key, target } = event
    if (event.ctrlKey || event.metaKey || event.altKey) return
    const isTyping = target instanceof Element && target.matches('input, textarea, select')
    const dialog = [...document.querySelectorAll('dialog[open]')].at(-1)
    const place = isAfterG ? PLACES.find(one => one.key === key) : undefined
    const isFree = !isTyping && dialog === undefined
    isAfterG = isFree && key === 'g'

    if (/^Arrow(Down|Up)$/.test(key) && (!isTyping || target.matches('[type=search]'))) {
      if (!moveInRows(dialog ?? document, key === 'ArrowDown' ? 1 : -1)) return
    } else if (isFree && key === 'Escape')
      go(href(route.value.path.slice(0, route.value.path.length > 1 ? 1 : 0)))
    else if (!isFree || letterKeys.value === 'off') return
    else if (place !== undefined) go(href([place.path]))
    else if (key === '/') overlay.set('finder')
    else if (key === '?') overlay.set('help')
    else if (key === '.') isHeld.set(!isHeld.value)
    else return
    event.preventDefault()
  })
}

/** Returns false if there is no row to go to. */
function moveInRows(scope: ParentNode, by: number): boolean {
  const rows = [...scope.querySelectorAll<HTMLElement>('[data-row]')]
  const next = rows[rows.indexOf(document.activeElement as HTMLElement) + by]
  next?.focus()
  return next !== undefined
}
