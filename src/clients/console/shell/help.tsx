import type { VNode } from 'preact'
import { ROOT } from '../api/client.ts'
import { type Closable, Dialog } from '../parts/dialog.tsx'
import { Choice } from '../parts/fields.tsx'
import { letterKeys, theme } from '../state/settings.ts'
import { useStore } from '../state/store.ts'
import { PLACES } from './places.ts'

const KEYS = [
  ['/', 'find a topic, a group or a queue'],
  ['↓ ↑', 'go through the rows; Enter opens one'],
  ['Esc', 'back'],
  ['.', 'hold live lists, and go on'],
  ...PLACES.map(({ key, name }) => [`g ${key}`, name]),
]

export function Help({ close }: Closable): VNode {
  return (
    <Dialog title="Shortcuts and appearance" close={close}>
      <dl class="keys">
        {KEYS.map(([key, what]) => (
          <div key={key}>
            <dt>
              <kbd>{key}</kbd>
            </dt>
            <dd>{what}</dd>
          </div>
        ))}
      </dl>
      <div class="row">
        <Choice
          label="Single-key shortcuts"
          value={useStore(letterKeys)}
          set={value => letterKeys.set(value as 'on')}
          choices={['on', 'off']}
        />
        <Choice
          label="Colours"
          value={useStore(theme)}
          set={value => theme.set(value as 'system')}
          choices={['system', 'light', 'dark']}
        />
      </div>
      <p>
        The console uses the <a href={`${ROOT}docs`}>REST API</a> and nothing else.
      </p>
    </Dialog>
  )
}
