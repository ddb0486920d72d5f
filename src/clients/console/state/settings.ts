import { Store } from './store.ts'

/** A choice that this browser remembers. The first is the default. */
export function setting<const Choice extends string>(
  name: string,
  choices: readonly Choice[],
): Store<Choice> {
  const key = `dmq.${name}`
  const saved = withStorage(storage => storage.getItem(key))
  const store = new Store(choices.find(choice => choice === saved) ?? choices[0]!)
  store.listen(() => withStorage(storage => storage.setItem(key, store.value)))
  return store
}

/** A browser may refuse its storage. Choices then last as long as the page. */
function withStorage<T>(use: (storage: Storage) => T): T | null {
  try {
    return use(localStorage)
  } catch {
    return null
  }
}

export const zone = setting('zone', ['local', 'UTC'])
export const theme = setting('theme', ['system', 'light', 'dark'])
export const letterKeys = setting('keys', ['on', 'off'])
/** True: live views stand still. */
export const isHeld = new Store(false)
