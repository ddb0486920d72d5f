import { printable } from 'dmq-wire/base/printable'
import type { VNode } from 'preact'
import { useOverview } from '../api/feed.ts'
import { ANONYMOUS, logOut, useSession } from '../api/session.ts'
import { Mark, Problem } from '../parts/basics.tsx'
import { Dialog, Opener, useWork } from '../parts/dialog.tsx'
import { href, route } from '../state/route.ts'
import { isHeld, zone } from '../state/settings.ts'
import { useStore } from '../state/store.ts'
import { Finder } from './finder.tsx'
import { Help } from './help.tsx'
import { overlay } from './keys.ts'
import { LoginForm } from './login.tsx'
import { PLACES } from './places.ts'

export function Header(): VNode {
  const [here = ''] = useStore(route).path
  const overview = useOverview()
  const state = (overview?.cluster ?? overview)?.state ?? 'SERVED'
  const seesCluster = useSession().cluster.includes('DESCRIBE')
  const chosen = useStore(zone)
  const open = useStore(overlay)
  const held = useStore(isHeld)
  const close = (): void => overlay.set(null)
  return (
    <header>
      <a class="brand" href="#/">
        DMQ
      </a>
      <nav class="tabs" aria-label="Pages">
        {PLACES.filter(({ isForAll }) => isForAll || seesCluster).map(({ path, name }) => (
          <a key={path} href={href([path])} aria-current={path === here ? 'page' : undefined}>
            {name}
          </a>
        ))}
      </nav>
      <div class="tools">
        {state !== 'SERVED' && here !== '' && (
          <a href="#/" class="plain">
            <Mark look={state} />
          </a>
        )}
        {held && (
          <button type="button" class="first" onClick={() => isHeld.set(false)}>
            Held: go on
          </button>
        )}
        <button type="button" onClick={() => overlay.set('finder')}>
          Find <kbd>/</kbd>
        </button>
        <button
          type="button"
          class="quiet"
          aria-label={`Time zone: ${chosen}`}
          onClick={() => zone.set(chosen === 'UTC' ? 'local' : 'UTC')}
        >
          {chosen === 'UTC' ? 'UTC' : 'Local'}
        </button>
        <button type="button" class="quiet" onClick={() => overlay.set('help')}>
          Help
        </button>
        <Caller />
      </div>
      {open === 'finder' && <Finder close={close} />}
      {open === 'help' && <Help close={close} />}
    </header>
  )
}

function Caller(): VNode | null {
  const { principal, hasUsers } = useSession()
  const work = useWork()
  if (principal !== ANONYMOUS)
    return (
      <>
        <button type="button" class="quiet" onClick={() => work.start(logOut)}>
          Log out<span class="wide"> {printable(principal.replace(/^User:/, ''))}</span>
        </button>
        {work.error !== null && (
          <Dialog title="You are still logged in" close={() => work.start(async () => {})}>
            <Problem error={work.error} />
          </Dialog>
        )}
      </>
    )
  if (!hasUsers) return null
  return (
    <Opener label="Log in">
      {close => (
        <Dialog title="Log in" close={close}>
          <LoginForm />
        </Dialog>
      )}
    </Opener>
  )
}
